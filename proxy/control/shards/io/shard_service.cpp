#include "proxy/control/shards/io/shard_service.h"

namespace quorate::control {

ShardService::ShardService(const ShardServiceDependencies& dependencies, relay::ProcessFacts& facts)
    : ShardServiceDependencies(dependencies),
      watch_(loop_, buffer_, settings_, topology_, facts,
             [this](cluster::BackendSerial server) { return report_of(server); }),
      memcached_(loop_, buffer_, topology_) {}

void ShardService::set_membership(member::Membership& membership) {
  redis_.emplace(loop_, buffer_, settings_, membership);
  forgeries_.emplace(loop_, buffer_, settings_, topology_, membership);
}

void ShardService::wake() {
  if (redis_) redis_->wake();
}

void ShardService::on_plan() {
  if (forgeries_) forgeries_->wake();
}

void ShardService::on_tick(const Tick& tick) {
  watch_.on_tick(tick.membership, backends_, has_caught_up_());
  redis_->on_tick();
  forgeries_->wake();
  if (tick.is_serving) memcached_.step(tick.membership);
}

void ShardService::close() {
  watch_.close();
  if (redis_) redis_->close();
  if (forgeries_) forgeries_->close();
  memcached_.close();
}

failover::ServerReport ShardService::report_of(cluster::BackendSerial server) const {
  const cluster::ClusterMap& map = topology_.map();
  const cluster::Pool& pool = map.pools.at(map.backends.at(server).pool);
  if (pool.spec.is_quorum()) return admission_.report_of(server);
  if (pool.spec.protocol != cluster::Protocol::kRedis)
    return pool.shards.empty() ? failover::ServerReport() : memcached_.report_of(server);
  failover::ServerReport report = redis_->report_of(server);
  forgeries_->add_to(report, server);
  return report;
}

}  // namespace quorate::control
