// The changes of a pool's key policies, and of their rollout.
#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {

Verdict check(const ClusterMap& map, const SetPolicies& change) {
  if (!map.pools.contains(change.pool)) return Refusal{RefusalKind::kNotFound, "no such pool"};
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const SetPolicies& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.spec.policies = change.policies;
  pool.rollout.epoch = ++map.epoch;
  pool.rollout.state = RolloutState::kAdopting;
  return {number(pool.serial), pool.rollout.epoch};
}

Verdict check(const ClusterMap& map, const NotePolicies& change) {
  if (!map.sessions.contains(change.session))
    return Refusal{RefusalKind::kNotFound, "no such session"};
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NotePolicies& change) {
  Session& session = map.sessions.at(change.session);
  session.policies_epoch = change.epoch;
  session.has_named_keys = true;
  session.keys = change.keys;
  return {number(session.id)};
}

Verdict check(const ClusterMap& map, const AdvanceRollout& change) {
  if (!map.pools.contains(change.pool)) return Refusal{RefusalKind::kNotFound, "no such pool"};
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AdvanceRollout& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.rollout.state = change.state;
  return {number(pool.serial), pool.rollout.epoch};
}

}  // namespace quorate::cluster::steps
