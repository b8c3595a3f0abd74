#include "consensus/group/leader_placement.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "consensus/cluster/pool_access.h"
#include "consensus/raft/majority.h"

namespace quorate::group {
namespace {

/// The voters report a death or a restart at different times. Until the last has, one looks like
/// the better voter. The delay is also at least one and a half intervals of the link states.
constexpr std::chrono::milliseconds kMemberDetectionSkew{150};
constexpr std::chrono::milliseconds kServerDetectionSkew{450};

struct Fitness {
  size_t pools = 0;      ///< must be equal, because cluster::better_leader() decides by it
  size_t survivors = 0;  ///< the servers of shards that wait for a failover or a drop
  size_t primaries = 0;
  size_t replicas = 0;
  size_t members = 0;
  size_t servers = 0;

  bool is_better_than(const Fitness& other) const {
    return std::ranges::lexicographical_compare(
        std::array{other.survivors, other.primaries, other.replicas, other.members, other.servers},
        std::array{survivors, primaries, replicas, members, servers});
  }
};

/// Returns true if `backend` is needed because its shard has lost a server: one that has restarted,
/// or that no voter reaches. Any server of the shard may have the data of a lost primary.
bool is_survivor(const cluster::ClusterMap& map, const cluster::Shard& shard,
                 cluster::BackendSerial backend, const Connectivity& table) {
  const cluster::Pool& pool = map.pools.at(map.backends.at(backend).pool);
  const auto is_lost = [&](const cluster::ShardServer& server) {
    const std::string& run_id = map.backends.at(server.backend).run_id;
    if (!run_id.empty() && !server.run_id.empty() && run_id != server.run_id) return true;
    return std::ranges::none_of(table.members, [&](const auto& one) {
      return checks_servers(map, one.first, pool) && one.second.reaches(server.backend);
    });
  };
  const bool is_in_use = shard.primary.backend == backend || shard.find_replica(backend) != nullptr;
  return is_lost(shard.primary) ||
         (is_in_use &&
          std::ranges::any_of(shard.replicas, is_lost, &cluster::ShardReplica::server));
}

/// Returns nullopt if the member cannot lead.
std::optional<Fitness> fitness_of(const cluster::ClusterMap& map,
                                  const raft::Configuration& configuration,
                                  const Connectivity& table, raft::MemberId member, bool leads) {
  const LinkState* state = table.find(member);
  const auto is_linked = [&](raft::MemberId other) {
    return table.find(other) != nullptr && table.are_linked(member, other);
  };
  if (state == nullptr || !raft::joint_majority_has(configuration, is_linked)) return std::nullopt;
  Fitness fitness;
  fitness.members = std::ranges::count_if(configuration.members(), is_linked);
  const auto needs_leader = [&](const cluster::Pool& pool) {
    return (pool.spec.is_quorum() || !pool.shards.empty()) &&
           cluster::may_connect(map, member, pool);
  };
  for (const auto& [serial, pool] : map.pools) fitness.pools += needs_leader(pool) ? 1 : 0;
  for (const auto& [serial, backend] : map.backends) {
    const cluster::Pool& pool = map.pools.at(backend.pool);
    if (backend.state == cluster::BackendState::kRemoved || !needs_leader(pool) ||
        !keeps_copies(pool.spec.consistency) || !state->reaches(serial)) {
      continue;
    }
    // A voter that is slow, or has just started, needs longer to call a dead server unreached.
    if (!leads && std::ranges::binary_search(state->silent_backends, serial)) continue;
    ++fitness.servers;
    const cluster::Shard* shard = shard_of(map, backend);
    if (shard == nullptr || backend.state == cluster::BackendState::kEjected) continue;
    fitness.survivors += is_survivor(map, *shard, serial, table) ? 1 : 0;
    ++(shard->primary.backend == serial ? fitness.primaries : fitness.replicas);
  }
  return fitness;
}

}  // namespace

std::optional<LeaderPlacement::Transfer> LeaderPlacement::step(
    const cluster::ClusterMap& map, const raft::Configuration& configuration,
    const Connectivity& table, raft::MemberId leader, base::Duration interval, base::Instant now) {
  const bool is_all_reached = std::ranges::all_of(table.members, [](const auto& one) {
    const LinkState& state = one.second;
    return state.unreached_members.empty() && state.unreached_backends.empty() &&
           state.silent_backends.empty();
  });
  const auto own =
      is_all_reached ? std::nullopt : fitness_of(map, configuration, table, leader, true);
  Fitness best = own.value_or(Fitness{});
  raft::MemberId target = leader;
  for (const raft::MemberId id : configuration.voters) {
    if (!own || !table.are_linked(leader, id)) continue;
    const auto other = fitness_of(map, configuration, table, id, false);
    if (!other || other->pools != own->pools || !other->is_better_than(best)) continue;
    best = *other;
    target = id;
  }
  if (!own || target == leader) {
    worse_since_ = base::kNever;
    return std::nullopt;
  }
  worse_since_ = std::min(worse_since_, now);
  const bool has_more_members = best.members > own->members;
  const base::Duration skew = has_more_members ? kMemberDetectionSkew : kServerDetectionSkew;
  if (now - worse_since_ < std::max(skew, interval * 3 / 2)) return std::nullopt;
  worse_since_ = base::kNever;
  return Transfer{target, has_more_members ? "it reaches more members" : "it reaches more servers"};
}

}  // namespace quorate::group
