#include "consensus/cluster/cluster_change.h"

#include <algorithm>

#include "consensus/base/assert.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/mutation.h"

namespace quorate::cluster {
namespace {

/// Refuses a change whose field `pool`, `backend`, `session` or `lease` names nothing in the map.
/// In a superseded map, no pool or backend changes any more.
steps::Verdict check_exists(const ClusterMap& map, const auto& change) {
  constexpr bool kNamesPool = requires { change.pool; };
  constexpr bool kNamesBackend = requires { change.backend; };
  constexpr bool kDefinesPool = requires { change.only_if_absent; };
  if constexpr (kNamesPool || kNamesBackend || kDefinesPool) {
    if (auto refusal = steps::check_not_superseded(map)) return refusal;
  }
  if constexpr (requires { map.pools.contains(change.pool); }) {
    if (!map.pools.contains(change.pool)) return steps::no_such("pool");
  } else if constexpr (requires { change.backend; }) {
    if (!map.backends.contains(change.backend)) return steps::no_such("backend");
  } else if constexpr (requires { change.session; }) {
    if (!map.sessions.contains(change.session)) return steps::no_such("session");
  } else if constexpr (requires { change.lease; }) {
    if (!map.leases.contains(change.lease)) return steps::no_such("lease");
  }
  return std::nullopt;
}

}  // namespace

Change::Change() = default;
Change::Change(const Change&) = default;
Change::Change(Change&&) noexcept = default;
Change& Change::operator=(const Change&) = default;
Change& Change::operator=(Change&&) noexcept = default;
Change::~Change() = default;

std::optional<Refusal> validate(const ClusterMap& map, const Change& change) {
  const ClusterVersion needed = version_needed_by(change);
  if (needed > map.cluster_version && !mutated(Mutation::kForgetVersion)) {
    return Refusal{RefusalKind::kClusterVersion,
                   "the change needs cluster version " + std::to_string(needed) +
                       ", and the cluster uses version " + std::to_string(map.cluster_version) +
                       ": `quorate member list` shows what must be upgraded"};
  }
  const auto exists = [&](const auto& one) { return check_exists(map, one); };
  if (auto refusal = std::visit(exists, change)) return refusal;
  if (auto refusal = steps::check_not_released(map, change)) return refusal;
  if (auto refusal = steps::check_no_migration(map, change)) return refusal;
  return std::visit([&](const auto& one) { return steps::check(map, one); }, change);
}

std::optional<Refusal> refusal_for(const ClusterMap& map, const Change& change) {
  if (auto refusal = validate(map, change)) return refusal;
  return std::visit(
      [&](const auto& one) -> std::optional<Refusal> {
        if constexpr (requires { steps::advise(map, one); }) return steps::advise(map, one);
        return std::nullopt;
      },
      change);
}

base::Result<Applied, Refusal> apply(ClusterMap& map, Index index, const Change& change) {
  ASSERT(index > map.index);
  map.index = index;
  if (auto refusal = validate(map, change); refusal && !mutated(Mutation::kApplyWithoutCheck)) {
    return base::Failure{std::move(*refusal)};
  }
  return std::visit([&](const auto& one) { return steps::carry_out(map, one); }, change);
}

void apply(ClusterMap& map, Index index, const raft::Configuration& configuration) {
  ASSERT(index > map.index);
  map.index = index;
  for (const MemberId id : configuration.members()) {
    Member& member = map.members[id];
    member.id = id;
    member.address = configuration.addresses.at(id);
    map.next_member = std::max(map.next_member, number(id) + 1);
  }
  for (auto& [id, member] : map.members) {
    member.role = configuration.is_voter(id)   ? MemberRole::kVoter
                  : configuration.contains(id) ? MemberRole::kLearner
                                               : MemberRole::kObserver;
  }
}

}  // namespace quorate::cluster
