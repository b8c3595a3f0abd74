#include "consensus/cluster/changes/faulty_servers.h"

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {

std::vector<const Backend*> faulty_backends(const ClusterMap& map, PoolSerial pool) {
  std::vector<const Backend*> found = map.backends_in(pool);
  std::erase_if(found, [](const Backend* backend) { return !backend->is_faulty(); });
  return found;
}

bool has_given_up_slots(const ClusterMap& map, const Backend& backend) {
  return backend.state == BackendState::kDraining &&
         !holds_slots(map.pools.at(backend.pool), backend.serial);
}

bool can_take_slots(const Backend& backend) {
  return backend.incarnation && !backend.is_faulty() &&
         (backend.state == BackendState::kUp || backend.state == BackendState::kJoining);
}

bool is_run_id_in_doubt(const ClusterMap& map, const Backend& backend) {
  return !trusts_servers(map.pools.at(backend.pool).spec.consistency) &&
         (backend.is_faulty() || backend.state == BackendState::kDraining);
}

const Backend* removed_as_faulty(const ClusterMap& map, std::string_view address) {
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == BackendState::kRemoved && backend.is_faulty() &&
        backend.spec.address == address) {
      return &backend;
    }
  }
  return nullptr;
}

namespace steps {

Verdict check(const ClusterMap& map, const NoteEvidence& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (backend.state == BackendState::kRemoved) return no_such("backend");
  const FaultEvidence& evidence = change.evidence;
  if (trusts_servers(map.pools.at(backend.pool).spec.consistency))
    return refuse(RefusalKind::kInvalid, "only a byzantine pool keeps evidence");
  if (!is_name(evidence.what) || !fits(evidence.seen_by) || evidence.key.size() > kMaxTextBytes)
    return refuse(RefusalKind::kInvalid, "the evidence is empty or too long");
  if (backend.is_faulty() || backend.evidence_cleared != change.evidence_cleared)
    return refuse(RefusalKind::kConflict, "the evidence was noted or cleared in the meantime");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteEvidence& change) {
  Backend& backend = map.backends.at(change.backend);
  backend.evidence = change.evidence;
  return {number(change.backend), map.pools.at(backend.pool).epoch};
}

Verdict check(const ClusterMap& map, const DrainFaultyBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (!backend.is_faulty())
    return refuse(RefusalKind::kConflict, "there is no evidence against " + backend.spec.name);
  uint32_t takers = 0;
  for (const Backend* other : map.backends_in(backend.pool)) {
    if (other == &backend || has_given_up_slots(map, *other)) continue;
    if (other->is_faulty())
      return refuse(RefusalKind::kConflict, other->spec.name + " is faulty, too");
    if (other->state == BackendState::kDraining)
      return refuse(RefusalKind::kConflict, other->spec.name + " is draining");
    takers += can_take_slots(*other) ? 1 : 0;
  }
  if (takers < kByzantineReplicas)
    return refuse(RefusalKind::kFloor, "fewer than four other servers are in service");
  return check(map, DrainBackend{change.backend});
}

Applied carry_out(ClusterMap& map, const DrainFaultyBackend& change) {
  return carry_out(map, DrainBackend{change.backend});
}

}  // namespace steps
}  // namespace quorate::cluster
