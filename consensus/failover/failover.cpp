#include "consensus/failover/failover.h"

#include "consensus/failover/shard_controller.h"

namespace quorate::failover {

Failover::Failover(std::function<cluster::Nonce()> draw) : draw_(std::move(draw)) {}

Failover::~Failover() = default;

Failover::Output Failover::step(const cluster::ClusterMap& map, base::Instant now) {
  Output output;
  if (map.index != matched_ || map.index == 0) match_shards(map, output);
  for (const auto& [number, controller] : controllers_)
    controller->step(map, servers_, now, output);
  return output;
}

void Failover::match_shards(const cluster::ClusterMap& map, Output& output) {
  matched_ = map.index;
  servers_ = 0;
  std::erase_if(numbers_, [&](const auto& entry) {
    const auto& [serial, name] = entry.first;
    const auto pool = map.pools.find(serial);
    if (pool != map.pools.end() && !pool->second.is_released() &&
        pool->second.find_shard(name) != nullptr) {
      return false;
    }
    controllers_.at(entry.second)->wake().finish(output);
    controllers_.erase(entry.second);
    return true;
  });
  for (const auto& [serial, pool] : map.pools) {
    if (pool.spec.protocol != cluster::Protocol::kRedis || pool.is_released()) continue;
    for (const cluster::Shard& shard : pool.shards) {
      servers_ += 1 + shard.replicas.size();
      if (!numbers_.try_emplace({serial, shard.name}, next_number_).second) continue;
      controllers_[next_number_] = std::make_unique<ShardController>(
          next_number_, serial, shard.name, draw_, answering_others_);
      ++next_number_;
    }
  }
}

void Failover::on_connected(Ticket ticket) {
  if (ShardController* controller = find(ticket)) controller->wake().on_connected(ticket.serial);
}

void Failover::on_poll_reply(Ticket ticket, ServerState server_state, base::Instant now) {
  if (ShardController* controller = find(ticket))
    controller->on_poll_reply(ticket.serial, std::move(server_state), now);
}

void Failover::on_poll_failed(Ticket ticket, Miss miss, std::string_view why, base::Instant now) {
  if (ShardController* controller = find(ticket))
    controller->wake().on_poll_failed(ticket.serial, miss, why, now);
}

void Failover::on_command_end(Ticket ticket, CommandEnd end, std::string_view error,
                              base::Instant now) {
  if (ShardController* controller = find(ticket))
    controller->wake().on_command_end(ticket.serial, end, error, now);
}

void Failover::on_proposal_end(Ticket ticket, bool is_applied, base::Instant now) {
  if (ShardController* controller = find(ticket))
    controller->wake().on_proposal_end(ticket.serial, is_applied, now);
}

ServerReport Failover::report_of(const cluster::ClusterMap& map,
                                 cluster::BackendSerial backend) const {
  const auto named = map.backends.find(backend);
  if (named == map.backends.end()) return {};
  const auto number = numbers_.find({named->second.pool, shard_name_of(named->second.spec)});
  if (number == numbers_.end()) return {};
  return controllers_.at(number->second)->report_of(map, backend);
}

ShardController* Failover::find(Ticket ticket) const {
  const auto found = controllers_.find(ticket.shard);
  return found == controllers_.end() || ticket.serial == 0 ? nullptr : found->second.get();
}

}  // namespace quorate::failover
