#include "proxy/control/shards/io/shard_log.h"

#include <algorithm>

#include "consensus/base/text.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/common/log.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

std::string address_in(const cluster::ClusterMap& map, cluster::BackendSerial serial) {
  const auto backend = map.backends.find(serial);
  return backend != map.backends.end() ? backend->second.spec.address : "(removed)";
}

void log_roles(const cluster::ClusterMap& map, const cluster::Pool& pool,
               const cluster::Shard& before, const cluster::Shard& shard) {
  const auto log = [&](auto write, std::string_view event, cluster::BackendSerial backend) {
    write(event, {{"pool", pool.spec.name},
                  {"shard", cluster::shown_shard_name(pool, shard.name)},
                  {"backend", address_in(map, backend)},
                  {"view", shard.view}});
  };
  if (before.primary.backend != shard.primary.backend) {
    log(common::log_info, "primary changed", shard.primary.backend);
  }
  for (const cluster::ShardReplica& was : before.replicas) {
    const cluster::BackendSerial backend = was.server.backend;
    if (backend != shard.primary.backend && shard.find_replica(backend) == nullptr) {
      log(common::log_warn, "replica dropped", backend);
    }
  }
  for (const cluster::ShardReplica& is : shard.replicas) {
    const cluster::ShardReplica* was = before.find_replica(is.server.backend);
    if (is.stage != cluster::ReplicaStage::kInSync) {
      if (was == nullptr) log(common::log_info, "replica joins", is.server.backend);
    } else if (was == nullptr || *was != is) {
      log(common::log_info, "replica in sync", is.server.backend);
    }
  }
}

void log_failover(const cluster::Pool& pool, const cluster::Loss& loss, bool is_first_news) {
  common::log_warn(!is_first_news               ? "loss settled"
                   : loss.former.run_id.empty() ? "loss"
                                                : "failover",
                   {{"pool", pool.spec.name},
                    {"shard", cluster::shown_shard_name(pool, loss.shard)},
                    {"number", loss.number},
                    {"cause", cause_text(loss.cause)},
                    {"from", loss.former_address},
                    {"to", loss.successor_address},
                    {"lost", loss_text(pool, loss)}});
}

void log_losses(const cluster::Pool& before, const cluster::Pool& pool) {
  const std::vector<cluster::Loss>& known = before.losses.records;
  for (const cluster::Loss& loss : pool.losses.records) {
    const auto found = std::ranges::find(known, loss.number, &cluster::Loss::number);
    const auto was = found != known.end() ? found->findings.stage : cluster::LossStage::kNew;
    if (loss.findings.stage != cluster::LossStage::kNew && loss.findings.stage != was)
      log_failover(pool, loss, was == cluster::LossStage::kNew);
  }
}

/// Returns true if the backend had the same refusal in `before`, and that was logged.
bool was_logged(const cluster::ClusterMap& before, const cluster::Backend& backend) {
  const auto found = before.backends.find(backend.serial);
  if (found == before.backends.end() || before.pools.at(backend.pool).shards.empty()) return false;
  const cluster::JoinRefusal& was = found->second.join_refusal;
  return base::differ_only_in_digits(was.text, backend.join_refusal.text) &&
         was.failed_joins == backend.join_refusal.failed_joins;
}

}  // namespace

void log_shard_changes(const cluster::ClusterMap* before, const cluster::ClusterMap& map) {
  const cluster::Pool new_pool{};
  for (const auto& [serial, pool] : map.pools) {
    if (before != nullptr) {
      const cluster::Pool& was =
          before->pools.contains(serial) ? before->pools.at(serial) : new_pool;
      for (const cluster::Shard& shard : pool.shards) {
        if (const cluster::Shard* old = was.find_shard(shard.name))
          log_roles(map, pool, *old, shard);
      }
      log_losses(was, pool);
    }
    if (pool.shards.empty()) continue;
    for (const auto& [number, backend] : map.backends) {
      if (backend.pool != serial || backend.join_refusal.text.empty()) continue;
      if (before != nullptr && was_logged(*before, backend)) continue;
      common::log_warn_after_start("server cannot join",
                                   {{"pool", pool.spec.name},
                                    {"backend", backend.spec.address},
                                    {"why", backend.join_refusal.text},
                                    {"failed_joins", backend.join_refusal.failed_joins}});
    }
  }
}

}  // namespace quorate::control
