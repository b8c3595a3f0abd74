// Changes of the owners and the configurations of slots.
#include <algorithm>
#include <functional>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/mutation.h"
#include "consensus/cluster/pool_access.h"
#include "consensus/cluster/slot_targets.h"

namespace quorate::cluster::steps {

bool is_one_run(const SlotRun& one, const SlotRun& other) {
  SlotRun same = other;
  same.first = one.first;
  same.count = one.count;
  return same == one;
}

std::vector<SlotRun> apart(const std::vector<SlotRun>& runs) {
  std::vector<SlotRun> slots;
  slots.reserve(kSlots);
  for (const SlotRun& run : runs) {
    for (uint16_t i = 0; i < run.count; ++i) {
      SlotRun& slot = slots.emplace_back(run);
      slot.first = static_cast<uint16_t>(run.first + i);
      slot.count = 1;
    }
  }
  return slots;
}

std::vector<SlotRun> joined(const std::vector<SlotRun>& runs) {
  std::vector<SlotRun> result;
  for (const SlotRun& run : runs) {
    if (!result.empty() && is_one_run(result.back(), run)) {
      result.back().count = static_cast<uint16_t>(result.back().count + run.count);
    } else {
      result.push_back(run);
    }
  }
  return result;
}

namespace {

/// Calls `change` for each slot in [first, first + count).
template <class Edit>
void edit(std::vector<SlotRun>& runs, uint32_t first, uint32_t count, Edit change) {
  std::vector<SlotRun> slots = apart(runs);
  for (SlotRun& slot : slots) {
    if (slot.first >= first && slot.first < first + count) change(slot);
  }
  runs = joined(slots);
}

/// Returns the slot's first candidate, or 0. The newer session wins if two have the same name.
SessionId first_candidate(const std::vector<const Session*>& coordinators, uint16_t slot,
                          ring::HashKind hash) {
  SessionId best{};
  uint64_t best_score = 0;
  for (const Session* session : coordinators) {
    const uint64_t score = candidate_score(session->name, slot, hash);
    if (best == SessionId{} || score >= best_score) {
      best = session->id;
      best_score = score;
    }
  }
  return best;
}

/// Leaves out the distant voters, unless there are no others.
std::vector<const Session*> coordinators_of(const ClusterMap& map, const Pool& pool) {
  std::vector<const Session*> coordinators;
  for (const auto& [id, session] : map.sessions) {
    if (may_own_slots(map, session, pool)) coordinators.push_back(&session);
  }
  const auto is_far = [&](const Session* session) { return is_distant(pool, session->member); };
  if (!std::ranges::all_of(coordinators, is_far)) std::erase_if(coordinators, is_far);
  return coordinators;
}

Verdict check_range(const ClusterMap& map, PoolSerial serial, uint16_t first, uint16_t count) {
  if (Verdict refusal = check_has_slots(map.pools.at(serial))) return refusal;
  if (count == 0 || first + count > kSlots) {
    return refuse(RefusalKind::kInvalid, "slots must be in 0.." + std::to_string(kSlots - 1));
  }
  return std::nullopt;
}

}  // namespace

void assign_missing_owners(const ClusterMap& map, Pool& pool) {
  const auto has_owner = [&](const SlotRun& run) { return map.sessions.contains(run.owner); };
  if (std::ranges::all_of(pool.slots, has_owner)) return;
  const std::vector<const Session*> coordinators = coordinators_of(map, pool);
  edit(pool.slots, 0, kSlots, [&](SlotRun& slot) {
    if (!has_owner(slot))
      slot.owner = first_candidate(coordinators, slot.first, pool.spec.placement.hash);
  });
}

void spread_owners(const ClusterMap& map, Pool& pool) {
  for (SlotRun& run : pool.slots) run.owner = {};
  assign_missing_owners(map, pool);
}

std::vector<SlotRun> after_handover(const ClusterMap& map, const Pool& pool, SessionId session) {
  const std::vector<const Session*> coordinators = coordinators_of(map, pool);
  std::vector<SlotRun> slots = pool.slots;
  edit(slots, 0, kSlots, [&](SlotRun& slot) {
    if (slot.owner == session)
      slot.owner = first_candidate(coordinators, slot.first, pool.spec.placement.hash);
  });
  return slots;
}

void spread_owners(ClusterMap& map) {
  for (auto& [serial, pool] : map.pools) spread_owners(map, pool);
}

void assign_missing_owners(ClusterMap& map) {
  if (mutated(Mutation::kForgetOwners)) return;
  for (auto& [serial, pool] : map.pools) assign_missing_owners(map, pool);
}

void raise_configurations(Pool& pool, uint16_t first, uint16_t count, uint32_t by) {
  edit(pool.slots, first, count, [by](SlotRun& run) { run.configuration += by; });
}

Verdict check_has_slots(const Pool& pool) {
  if (pool.spec.is_quorum()) return std::nullopt;
  return refuse(RefusalKind::kInvalid,
                "pool " + pool.spec.name + " has no replicas, and so no slots");
}

Verdict check_raise(const Pool& pool, uint16_t first, uint16_t count, uint32_t by) {
  const bool overflows = std::ranges::any_of(pool.slots, [&](const SlotRun& run) {
    const bool touched = run.first < first + count && first < run.first + run.count;
    return touched && run.configuration > UINT32_MAX - by;
  });
  return overflows ? out_of_configurations() : std::nullopt;
}

Verdict check(const ClusterMap& map, const SetSlotOwner& change) {
  if (Verdict refusal = check_range(map, change.pool, change.first, change.count)) return refusal;
  const auto owner = map.sessions.find(change.owner);
  if (owner == map.sessions.end()) return no_such("session");
  if (!owner->second.coordinator) {
    return refuse(RefusalKind::kInvalid,
                  "session " + std::to_string(number(change.owner)) + " is not a coordinator's");
  }
  if (is_excluded(map.pools.at(change.pool), change.owner)) {
    return refuse(RefusalKind::kInvalid, "that member has broken links");
  }
  if (!may_own_slots(map, owner->second, map.pools.at(change.pool))) {
    return refuse(RefusalKind::kInvalid, "the file of that member lacks the pool, or its mac_key");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const SetSlotOwner& change) {
  Pool& pool = map.pools.at(change.pool);
  edit(pool.slots, change.first, change.count, [&](SlotRun& run) { run.owner = change.owner; });
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap& map, const ExcludeOwners& change) {
  if (Verdict refusal = check_range(map, change.pool, 0, kSlots)) return refusal;
  const auto is_open = [&](SessionId id) { return map.sessions.contains(id); };
  if (!std::ranges::all_of(change.sessions, is_open)) return no_such("session");
  if (std::ranges::adjacent_find(change.sessions, std::greater_equal<>()) !=
      change.sessions.end()) {
    return refuse(RefusalKind::kInvalid, "the sessions are not in order");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const ExcludeOwners& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.excluded_owners = change.sessions;
  spread_owners(map, pool);
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap& map, const SetDistantVoters& change) {
  if (Verdict refusal = check_has_slots(map.pools.at(change.pool))) return refusal;
  for (const SetDistantVoters::Voter& voter : change.voters) {
    if (!map.members.contains(voter.member)) return no_such("member");
  }
  if (std::ranges::adjacent_find(change.voters, std::greater_equal<>(),
                                 &SetDistantVoters::Voter::member) != change.voters.end()) {
    return refuse(RefusalKind::kInvalid, "the voters are not in order");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const SetDistantVoters& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.distant_voters.clear();
  for (const auto& voter : change.voters) pool.distant_voters.push_back(voter.member);
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap&, const HandOverSlots&) { return std::nullopt; }

Applied carry_out(ClusterMap& map, const HandOverSlots& change) {
  for (auto& [serial, pool] : map.pools) pool.slots = after_handover(map, pool, change.session);
  return {number(change.session), 0};
}

Verdict check(const ClusterMap& map, const RaiseSlotConfiguration& change) {
  if (Verdict refusal = check_range(map, change.pool, change.first, change.count)) return refusal;
  return check_raise(map.pools.at(change.pool), change.first, change.count, 1);
}

Applied carry_out(ClusterMap& map, const RaiseSlotConfiguration& change) {
  Pool& pool = map.pools.at(change.pool);
  raise_configurations(pool, change.first, change.count, 1);
  return {number(change.pool), pool.epoch};
}

}  // namespace quorate::cluster::steps
