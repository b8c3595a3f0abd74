#include "consensus/failover/succession.h"

#include "consensus/failover/steward.h"

namespace quorate::failover {

Succession::Succession(std::function<cluster::Nonce()> draw) : draw_(std::move(draw)) {}

Succession::~Succession() = default;

Succession::Output Succession::step(const cluster::ClusterMap& map, base::Instant now) {
  Output output;
  if (map.index != matched_ || map.index == 0) match_shards(map, output);
  for (const auto& [number, steward] : stewards_) steward->step(map, now, output);
  return output;
}

void Succession::match_shards(const cluster::ClusterMap& map, Output& output) {
  matched_ = map.index;
  std::erase_if(numbers_, [&](const auto& entry) {
    const auto& [serial, name] = entry.first;
    const auto pool = map.pools.find(serial);
    if (pool != map.pools.end() && pool->second.find_shard(name) != nullptr) return false;
    stewards_.at(entry.second)->wake().finish(output);
    stewards_.erase(entry.second);
    return true;
  });
  for (const auto& [serial, pool] : map.pools) {
    if (pool.rules.protocol != cluster::Protocol::kRedis) continue;
    for (const cluster::Shard& shard : pool.shards) {
      if (!numbers_.try_emplace({serial, shard.name}, next_number_).second) continue;
      stewards_[next_number_] =
          std::make_unique<Steward>(next_number_, serial, shard.name, draw_, answering_others_);
      ++next_number_;
    }
  }
}

void Succession::saw(Ticket ticket, Sighting sighting, base::Instant now) {
  if (Steward* steward = find(ticket)) steward->saw(ticket.serial, std::move(sighting), now);
}

void Succession::missed(Ticket ticket, Miss miss, std::string_view why, base::Instant now) {
  if (Steward* steward = find(ticket)) steward->wake().missed(ticket.serial, miss, why, now);
}

void Succession::ordered(Ticket ticket, OrderEnd end, std::string_view error, base::Instant now) {
  if (Steward* steward = find(ticket)) steward->wake().ordered(ticket.serial, end, error, now);
}

void Succession::settled(Ticket ticket, bool is_applied, base::Instant now) {
  if (Steward* steward = find(ticket)) steward->wake().settled(ticket.serial, is_applied, now);
}

ServerReport Succession::report_of(const cluster::ClusterMap& map,
                                   cluster::BackendSerial backend) const {
  for (const auto& [number, steward] : stewards_) {
    if (steward->serves(backend)) return steward->report_of(map, backend);
  }
  return {};
}

Steward* Succession::find(Ticket ticket) const {
  const auto found = stewards_.find(ticket.shard);
  return found == stewards_.end() || ticket.serial == 0 ? nullptr : found->second.get();
}

}  // namespace quorate::failover
