#include "proxy/control/orphans/orphan_schedule.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/pool_access.h"

namespace quorate::control {

cluster::MemberId orphan_counter_of(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  for (const auto& [id, member] : map.members) {
    const bool runs = std::ranges::any_of(
        map.sessions, [owner = id](const auto& session) { return session.second.member == owner; });
    if (runs && in_file_of(member, pool) != nullptr) return id;
  }
  return {};
}

void OrphanSchedule::on_map(const cluster::ClusterMap& map) {
  const auto before = std::exchange(pools_, {});
  for (const auto& [serial, pool] : map.pools) {
    if (pool.orphans.since == 0 || pool.migration) continue;
    Entry entry{.since = pool.orphans.since};
    for (const auto& [number, backend] : map.backends) {
      if (backend.pool == serial && backend.state != cluster::BackendState::kRemoved)
        entry.backends.push_back(number);
    }
    const auto known = before.find(serial);
    const bool is_same = known != before.end() && known->second.since == entry.since &&
                         known->second.backends == entry.backends;
    pools_.emplace(serial, is_same ? known->second : entry);
  }
}

bool OrphanSchedule::is_due(cluster::PoolSerial pool, base::Instant now) const {
  const auto entry = pools_.find(pool);
  return entry != pools_.end() && now >= entry->second.due;
}

void OrphanSchedule::on_begin(cluster::PoolSerial pool, base::Instant now) {
  Entry& entry = pools_.at(pool);
  entry.has_begun = true;
  entry.began = now;
}

bool OrphanSchedule::is_current(cluster::PoolSerial pool) const {
  const auto entry = pools_.find(pool);
  return entry != pools_.end() && entry->second.has_begun;
}

void OrphanSchedule::on_end(cluster::PoolSerial pool, base::Instant now) {
  Entry& entry = pools_.at(pool);
  entry.due = now + std::max(entry.interval, kPausePerCount * (now - entry.began));
  entry.interval = std::min(2 * entry.interval, kMaxInterval);
}

}  // namespace quorate::control
