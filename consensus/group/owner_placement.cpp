#include "consensus/group/owner_placement.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "consensus/cluster/pool_access.h"

namespace quorate::group {
namespace {

/// The voters report a death or a restart at different times. Until the last has, it looks like a
/// broken link. The delay is also at least so many intervals of the link states.
constexpr std::chrono::milliseconds kExclusionDelay{300};
constexpr int kExclusionIntervals = 3;
/// A voter gets its slots back after its links have worked for this long.
constexpr std::chrono::seconds kSteadyLinkTime{5};

struct OwnerCandidate {
  cluster::SessionId session{};
  uint32_t slots = 0;  ///< it reaches a quorum for so many
  const LinkState* state = nullptr;
  std::vector<raft::MemberId> linked{};  ///< including itself
  bool is_owner = false;
  size_t unreached = 0;  ///< of the pool's servers
  size_t silent = 0;     ///< likewise; a voter that is slow to give a server up has it here
};

size_t servers_among(const cluster::ClusterMap& map, const cluster::Pool& pool,
                     const std::vector<cluster::BackendSerial>& serials) {
  return std::ranges::count_if(serials, [&](cluster::BackendSerial serial) {
    const auto backend = map.backends.find(serial);
    return backend != map.backends.end() && backend->second.pool == pool.serial &&
           backend->second.state != cluster::BackendState::kEjected;
  });
}

uint32_t slots_with_quorum(const cluster::Pool& pool,
                           const std::vector<cluster::BackendSerial>& missing) {
  const auto is_reached = [&](const cluster::SlotReplicas::Place& place) {
    return place.backend != cluster::BackendSerial{} &&
           !std::ranges::binary_search(missing, place.backend);
  };
  std::vector<uint8_t> has_quorum;  // by member set
  has_quorum.reserve(pool.replica_sets.size());
  for (const cluster::SlotReplicas& replica_set : pool.replica_sets) {
    has_quorum.push_back(
        2 * std::ranges::count_if(replica_set.all(), is_reached) > replica_set.count ? 1 : 0);
  }
  uint32_t slots = 0;
  for (const cluster::SlotRun& run : pool.slots) {
    const bool is_joint = run.phase == cluster::SlotPhase::kJoint;
    if (has_quorum[run.replica_set] != 0 && (!is_joint || has_quorum[run.next] != 0))
      slots += run.count;
  }
  return slots;
}

/// Leaves out a voter without a fresh link state: the end of its session deals with that voter.
std::vector<OwnerCandidate> owner_candidates(const cluster::ClusterMap& map,
                                             const cluster::Pool& pool, const Connectivity& table) {
  std::vector<OwnerCandidate> candidates;
  for (const auto& [id, session] : map.sessions) {
    const LinkState* state = table.find(session.member);
    if (state == nullptr || !cluster::can_coordinate(map, session, pool)) continue;
    OwnerCandidate candidate{
        .session = id,
        .slots = slots_with_quorum(pool, state->unreached_backends),
        .state = state,
        .is_owner = !cluster::is_excluded(pool, id),
        .unreached = servers_among(map, pool, state->unreached_backends),
        .silent = std::max(servers_among(map, pool, state->silent_backends),
                           servers_among(map, pool, state->unreached_backends))};
    for (const auto& [other, ignored] : table.members) {
      if (table.are_linked(session.member, other)) candidate.linked.push_back(other);
    }
    candidates.push_back(std::move(candidate));
  }
  return candidates;
}

struct Exclusion {
  std::vector<cluster::SessionId> sessions;
  bool is_urgent = false;  ///< false if the present owners do their job
};

/// Returns nullopt if the owners should stay as they are.
std::optional<Exclusion> exclusion_for(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                       const Connectivity& table) {
  const std::vector<OwnerCandidate> candidates = owner_candidates(map, pool, table);
  if (candidates.empty()) return std::nullopt;
  const OwnerCandidate& best = *std::ranges::max_element(candidates, {}, [](const auto& one) {
    return std::tuple(one.slots, one.linked.size(), one.is_owner);
  });
  const bool has_owner = std::ranges::any_of(candidates, &OwnerCandidate::is_owner);
  // If the servers are slow for everybody, the best voter is only the last one to notice it.
  const bool is_sound =
      best.slots > 0 && slots_with_quorum(pool, best.state->silent_backends) >= best.slots;
  if (!is_sound && has_owner) return std::nullopt;
  const auto is_like_best = [&](const OwnerCandidate& one) {
    return one.slots == best.slots && one.linked == best.linked;
  };
  // An owner neither writes nor refills the copies on a server that it does not reach.
  size_t fewest_silent = SIZE_MAX;
  for (const OwnerCandidate& one : candidates) {
    if (is_like_best(one)) fewest_silent = std::min(fewest_silent, one.silent);
  }
  Exclusion exclusion{.sessions = {}, .is_urgent = !has_owner};
  bool differs = false;
  for (const auto& [id, session] : map.sessions) {
    const auto one = std::ranges::find(candidates, id, &OwnerCandidate::session);
    const bool is_out = cluster::is_excluded(pool, id);
    const bool goes_out =
        one == candidates.end() ? is_out : !is_like_best(*one) || one->unreached > fewest_silent;
    if (goes_out) exclusion.sessions.push_back(id);
    differs = differs || goes_out != is_out;
    exclusion.is_urgent = exclusion.is_urgent || (goes_out && !is_out);
  }
  if (!differs) return std::nullopt;
  return exclusion;
}

}  // namespace

std::optional<cluster::ExcludeOwners> OwnerPlacement::step(const cluster::ClusterMap& map,
                                                           const Connectivity& table,
                                                           base::Duration interval,
                                                           base::Instant now) {
  const auto delay = std::max<base::Duration>(kExclusionDelay, kExclusionIntervals * interval);
  const std::map<cluster::PoolSerial, Plan> before = std::exchange(plans_, {});
  std::optional<cluster::ExcludeOwners> change;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum()) continue;
    const auto exclusion = exclusion_for(map, pool, table);
    if (!exclusion) continue;
    const auto known = before.find(serial);
    const bool is_same = known != before.end() && known->second.excluded == exclusion->sessions;
    const base::Instant since = is_same ? known->second.since : now;
    plans_[serial] = {exclusion->sessions, since};
    const bool is_due =
        now - since >= delay && (exclusion->is_urgent || now - since >= kSteadyLinkTime);
    if (is_due && !change) change = cluster::ExcludeOwners{serial, exclusion->sessions};
  }
  return change;
}

}  // namespace quorate::group
