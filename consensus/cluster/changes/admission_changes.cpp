// Changes that record which process a backend is, and whether a quorum pool counts on its data. The
// leader makes them when a server is new, has restarted, or has lost data.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {
namespace {

/// Returns true if the backend has never held data: it was never admitted, and no ThawSlots (which
/// raises configurations) has recovered a slot from it.
bool is_new(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  return !backend.incarnation && std::ranges::all_of(pool.slots, [&](const SlotRun& run) {
    if (run.configuration == 1) return true;
    return !pool.replica_sets[run.replica_set].contains(backend.serial) &&
           (run.next == SlotRun::kNowhere || !pool.replica_sets[run.next].contains(backend.serial));
  });
}

/// Records that the backend has lost data. The backend does not count until it is admitted again.
void forget_memory(ClusterMap& map, Backend& backend) {
  if (map.cluster_version >= 4 && backend.incarnation)
    backend.former_incarnation = backend.incarnation;
  backend.incarnation = {};
  backend.saves.awaited = 0;
  empty_places_of(map.pools.at(backend.pool), backend.serial);
  backend.by_operator = false;
  const bool goes =
      backend.state == BackendState::kRemoved || backend.state == BackendState::kDraining;
  if (!goes) backend.state = BackendState::kJoining;
}

}  // namespace

Verdict check(const ClusterMap& map, const NoteIdentity& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (!is_name(change.run_id)) return refuse(RefusalKind::kInvalid, "invalid run_id");
  if (backend.run_id != change.expected_run_id || backend.run_id == change.run_id) {
    return conflict(map, backend, "now has run_id \"" + backend.run_id + "\"");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteIdentity& change) {
  Backend& backend = map.backends.at(change.backend);
  const bool another =
      !backend.run_id.empty() && spec_of(map, backend).is_quorum() && !is_new(map, backend);
  backend.run_id = change.run_id;
  // The ring does not depend on a run_id, and a start notes that of every backend.
  const uint64_t epoch = another
                             ? change_ring(map, backend.pool, [&] { forget_memory(map, backend); })
                             : map.pools.at(backend.pool).epoch;
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const AdmitBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (!change.incarnation) return refuse(RefusalKind::kInvalid, "the incarnation must not be zero");
  if (!spec_of(map, backend).is_quorum()) {
    return conflict(map, backend, "needs no admission: its pool has no replicas");
  }
  if (backend.state == BackendState::kRemoved) return conflict(map, backend, "is removed");
  if (backend.incarnation != change.expected) {
    return conflict(map, backend, "was admitted or dismissed in the meantime");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AdmitBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    Pool& pool = map.pools.at(backend.pool);
    // An admitted backend starts empty.
    if (backend.incarnation) empty_places_of(pool, change.backend);
    forget_former(pool, change.backend);
    backend.incarnation = change.incarnation;
    backend.former_incarnation = {};
    // A backend that has held its places since the pool's creation has lost no write. Every other
    // backend must resync first.
    const bool first = backend.state == BackendState::kJoining;
    if (first && slots_with(pool, change.backend) > 0) backend.state = BackendState::kUp;
  });
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const ReadmitBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (!change.incarnation || backend.former_incarnation != change.incarnation ||
      backend.run_id != change.run_id) {
    return conflict(map, backend, "was admitted or has restarted in the meantime");
  }
  if (backend.persistence != Persistence::kAlways)
    return conflict(map, backend, "is not known to sync every write");
  bool has_place = false;
  for (const SlotReplicas& replica_set : map.pools.at(backend.pool).replica_sets) {
    for (const SlotReplicas::Place& place : replica_set.all()) {
      if (place.former != change.backend) continue;
      if (place.joined == SlotReplicas::Place::kWithGaps)
        return conflict(map, backend, "has lost keys");
      has_place = true;
    }
  }
  return has_place ? std::nullopt : conflict(map, backend, "has no place to return to");
}

Applied carry_out(ClusterMap& map, const ReadmitBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.incarnation = change.incarnation;
    backend.former_incarnation = {};
  });
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const DismissBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (backend.incarnation != change.expected) {
    return conflict(map, backend, "was admitted or dismissed in the meantime");
  }
  if (!change.expected && !has_places(map.pools.at(backend.pool), change.backend)) {
    return conflict(map, backend, "is not admitted and holds no replicas");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const DismissBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    forget_memory(map, backend);
    Pool& pool = map.pools.at(backend.pool);
    if (change.expected) note_gaps(pool, change.backend);
    if (change.for_good) forget_former(pool, change.backend);
  });
  return {number(change.backend), epoch};
}

}  // namespace quorate::cluster::steps
