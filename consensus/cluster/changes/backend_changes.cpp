// Changes that take a backend out of service or put it back: eject, ready, drain and remove.
// Operators make them, and so does the leader after health checks.
//
// The floor: a pool keeps `min_up` places in service, unless an operator forces the change. A place
// is in service if its backend is up or a spare stands in for it. In a pool with shards, a place is
// a shard, which is in service while its primary is up or a replica can be promoted.
// The zone rule: health checks never eject the last backend that is up in a named zone, because a
// partition between zones is more likely than the failure of a whole zone. So only an operator can
// eject a backend that is alone in its zone. The rule spares no server whose shard serves without
// it.
#include <algorithm>
#include <functional>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/mutation.h"
#include "consensus/cluster/reconfiguration.h"

namespace quorate::cluster::steps {
namespace {

constexpr size_t kMaxAgreeingVoters = 2 * raft::kMaxVoters;

std::string name_of(const ClusterMap& map, const Backend& backend) {
  return spec_of(map, backend).name + "/" + backend.spec.name;
}

size_t places_in_service(const ClusterMap& map, PoolSerial pool) {
  if (const std::vector<Shard>& shards = map.pools.at(pool).shards; !shards.empty()) {
    return static_cast<size_t>(std::ranges::count_if(shards, [&](const Shard& shard) {
      const BackendState state = map.backends.at(shard.primary.backend).state;
      return state == BackendState::kUp || state == BackendState::kDraining ||
             has_failover_target(map, shard);
    }));
  }
  return static_cast<size_t>(std::ranges::count_if(map.backends, [&](const auto& entry) {
    const Backend& backend = entry.second;
    if (backend.pool != pool || backend.spec.spare) return false;
    return backend.state == BackendState::kUp || map.stand_in_of(backend.serial) != nullptr;
  }));
}

/// Returns the number of places that would be in service with `backend` in `state`.
size_t places_after(const ClusterMap& map, const Backend& backend, BackendState state) {
  // Try the change on a copy of the pool, because the result depends on the assignment of spares.
  ClusterMap after;
  after.pools.emplace(backend.pool, map.pools.at(backend.pool));
  for (const auto& [serial, other] : map.backends) {
    if (other.pool == backend.pool) after.backends.emplace(serial, other);
  }
  after.backends.at(backend.serial).state = state;
  assign_spares(after, backend.pool);
  return places_in_service(after, backend.pool);
}

Verdict check_floor(const ClusterMap& map, const Backend& backend, BackendState state) {
  const size_t after = places_after(map, backend, state);
  // An idle spare, or a backend that is already down, does not reduce the count.
  if (after >= places_in_service(map, backend.pool)) return std::nullopt;
  const PoolSpec& spec = spec_of(map, backend);
  if (after >= spec.min_up || mutated(Mutation::kForgetFloor)) return std::nullopt;
  const std::string left =
      after == 0 ? "no backend" : "only " + std::to_string(after) + " of the backends";
  return refuse(RefusalKind::kFloor, left + " of " + spec.name + " would be left without " +
                                         backend.spec.name +
                                         " (min_up = " + std::to_string(spec.min_up) + ")");
}

/// Refuses if the pool would have fewer backends than replicas without `backend`.
Verdict check_replicas(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = spec_of(map, backend);
  if (!spec.is_quorum() || backend.spec.spare) return std::nullopt;
  const auto others =
      std::ranges::count_if(map.backends_in(backend.pool), [&](const Backend* other) {
        return other != &backend && !other->spec.spare && other->state != BackendState::kDraining;
      });
  if (others >= spec.replicas) return std::nullopt;
  return refuse(RefusalKind::kFloor, "without " + name_of(map, backend) + " the pool would have " +
                                         std::to_string(others) + " backends for " +
                                         std::to_string(spec.replicas) +
                                         " replicas: add a backend first");
}

/// Refuses if a slot would lose its majority without `backend`.
Verdict check_majorities(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  const auto serving = [&](const SlotReplicas& replica_set, BackendSerial without) {
    return std::ranges::count_if(replica_set.all(), [&](const SlotReplicas::Place& place) {
      if (place.backend == BackendSerial{} || place.backend == without) return false;
      const Backend& member = map.backends.at(place.backend);
      return member.incarnation && member.state != BackendState::kEjected;
    });
  };
  uint32_t lost = 0;
  const auto is_lost = [&](uint16_t set) {
    const SlotReplicas& replica_set = pool.replica_sets[set];
    const auto majority = replica_set.count / 2 + 1;
    return serving(replica_set, {}) >= majority && serving(replica_set, backend.serial) < majority;
  };
  for (const SlotRun& run : pool.slots) {
    const bool moves = run.phase == SlotPhase::kJoint;
    if (is_lost(run.replica_set) || (moves && is_lost(run.next))) lost += run.count;
  }
  if (lost == 0) return std::nullopt;
  return refuse(RefusalKind::kFloor,
                "without " + name_of(map, backend) + ", " + std::to_string(lost) +
                    " slots would have no majority and would refuse reads and writes");
}

/// Refuses if the shard needs `backend` for min_copies, which is at least 1. A server that drains
/// stays in sync for a moment, but must not count: a second drain may follow at once.
Verdict check_copies(const ClusterMap& map, const Backend& backend) {
  const Shard* shard = shard_of(map, backend);
  if (shard == nullptr || map.cluster_version < 4) return std::nullopt;
  const auto is_copy = [&](const Backend* server) {
    const ShardReplica* replica = shard->find_replica(server->serial);
    return server->state != BackendState::kDraining && server->state != BackendState::kEjected &&
           (server->serial == shard->primary.backend ||
            (replica != nullptr && replica->stage == ReplicaStage::kInSync));
  };
  const auto copies =
      std::ranges::count_if(servers_of(map, map.pools.at(backend.pool), *shard), is_copy);
  if (!is_copy(&backend) || copies != shard->min_copies) return std::nullopt;
  return refuse(RefusalKind::kFloor, "without " + name_of(map, backend) +
                                         " its shard would have too few copies (min_copies = " +
                                         std::to_string(shard->min_copies) + ")");
}

/// The proxy that has checked the operator's role may have had an older map.
Verdict check_drain_role(const ClusterMap& map, const Backend& backend) {
  if (!has_shard_replicas(spec_of(map, backend).consistency))
    return conflict(map, backend, "is outside a pool of async or all");
  if (backend.state == BackendState::kUp || backend.state == BackendState::kDraining)
    return std::nullopt;
  return conflict(map, backend, std::string("is ") + to_string(backend.state));
}

Verdict check_zone(const ClusterMap& map, const Backend& backend) {
  if (backend.spec.zone.empty() || backend.spec.spare) return std::nullopt;
  const Shard* shard = shard_of(map, backend);
  if (shard != nullptr && (!is_primary(map, backend) || has_failover_target(map, *shard)))
    return std::nullopt;
  const bool another = std::ranges::any_of(map.backends, [&](const auto& entry) {
    const Backend& other = entry.second;
    return other.pool == backend.pool && other.serial != backend.serial && !other.spec.spare &&
           other.spec.zone == backend.spec.zone && other.state == BackendState::kUp;
  });
  if (another || mutated(Mutation::kForgetZone)) return std::nullopt;
  return refuse(
      RefusalKind::kZone,
      name_of(map, backend) + " is the last backend that is up in zone " + backend.spec.zone);
}

Verdict check_agreeing_voters(Cause cause, const std::vector<MemberId>& agreeing_voters) {
  if (agreeing_voters.size() > kMaxAgreeingVoters)
    return refuse(RefusalKind::kInvalid, "too many agreeing voters");
  if (cause == Cause::kEvidence && agreeing_voters.empty()) {
    return refuse(RefusalKind::kInvalid, "an automatic change needs a voter that agrees");
  }
  const bool ascending =
      std::ranges::adjacent_find(agreeing_voters, std::greater_equal<>()) == agreeing_voters.end();
  if (!ascending) return refuse(RefusalKind::kInvalid, "the agreeing voters are not sorted");
  return std::nullopt;
}

}  // namespace

const PoolSpec& spec_of(const ClusterMap& map, const Backend& backend) {
  return map.pools.at(backend.pool).spec;
}

Verdict conflict(const ClusterMap& map, const Backend& backend, const std::string& why) {
  return refuse(RefusalKind::kConflict, name_of(map, backend) + " " + why);
}

Verdict check(const ClusterMap& map, const EjectBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (Verdict refusal = check_agreeing_voters(change.cause, change.agreeing_voters)) return refusal;
  const bool by_operator = change.cause != Cause::kEvidence;
  if (backend.state == BackendState::kEjected && by_operator && !backend.by_operator) {
    return std::nullopt;  // the backend now stays ejected until `backend ready`
  }
  if (!is_in_service(map, backend)) {
    return conflict(map, backend, std::string("is ") + to_string(backend.state));
  }
  if (!by_operator && spec_of(map, backend).detection.count == 0) {
    return conflict(map, backend, "is in a pool with automatic ejection turned off");
  }
  if (change.cause == Cause::kOperatorForced) return std::nullopt;
  if (Verdict refusal = check_floor(map, backend, BackendState::kEjected)) return refusal;
  return by_operator ? std::nullopt : check_zone(map, backend);
}

Verdict advise(const ClusterMap& map, const EjectBackend& change) {
  if (change.cause != Cause::kOperator) return std::nullopt;
  return check_majorities(map, map.backends.at(change.backend));
}

Applied carry_out(ClusterMap& map, const EjectBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const bool by_operator = change.cause != Cause::kEvidence;
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kEjected;
    backend.by_operator = by_operator;
    backend.stands_in_for = {};
  });
  if (!by_operator && backend.flaps < UINT32_MAX) {
    backend.flaps = change.was_steady ? 1 : backend.flaps + 1;
  }
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const ReadyBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (change.by_drain_role) {
    if (Verdict refusal = check_drain_role(map, backend)) return refusal;
  }
  if (Verdict refusal = check_agreeing_voters(change.cause, change.agreeing_voters)) return refusal;
  const bool waits =
      backend.state == BackendState::kEjected || backend.state == BackendState::kJoining;
  const bool only_clears =
      backend.state == BackendState::kUp && backend.is_faulty() && change.cause != Cause::kEvidence;
  if (!waits && !only_clears && backend.state != BackendState::kDraining) {
    return conflict(map, backend, std::string("is ") + to_string(backend.state));
  }
  const bool is_quorum_pool = spec_of(map, backend).is_quorum();
  if (is_quorum_pool && !backend.incarnation) {
    return conflict(map, backend, "is not admitted yet");
  }
  if (change.cause != Cause::kEvidence) return std::nullopt;
  if (backend.by_operator || backend.state == BackendState::kDraining) {
    return conflict(map, backend, "was taken out by an operator");
  }
  if (is_quorum_pool && backend.state == BackendState::kJoining && !holds_its_slots(map, backend)) {
    return conflict(map, backend, "must finish its resync first");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const ReadyBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kUp;
    backend.by_operator = false;
  });
  if (backend.is_faulty() && change.cause != Cause::kEvidence) {
    backend.evidence = {};
    ++backend.evidence_cleared;
  }
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const DrainBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (change.by_drain_role) {
    if (Verdict refusal = check_drain_role(map, backend)) return refusal;
  }
  if (backend.state == BackendState::kDraining || backend.state == BackendState::kRemoved) {
    return conflict(map, backend, std::string("is ") + to_string(backend.state));
  }
  if (is_primary(map, backend)) {
    if (backend.state == BackendState::kUp && has_failover_target(map, *shard_of(map, backend))) {
      return change.force ? std::nullopt : check_copies(map, backend);
    }
    return conflict(
        map, backend,
        backend.state == BackendState::kUp
            ? "is the primary of its shard, and no replica is in sync"
            : std::string("is the primary of its shard, and is ") + to_string(backend.state));
  }
  if (change.force) return std::nullopt;
  if (Verdict refusal = check_replicas(map, backend)) return refusal;
  if (Verdict refusal = check_copies(map, backend)) return refusal;
  return check_floor(map, backend, BackendState::kDraining);
}

Applied carry_out(ClusterMap& map, const DrainBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kDraining;
    backend.by_operator = false;
    backend.stands_in_for = {};
  });
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const RemoveBackend& change) {
  const Backend& backend = map.backends.at(change.backend);
  if (backend.state == BackendState::kUp) {
    return conflict(map, backend, "is up: drain or eject it first");
  }
  if (is_primary(map, backend)) return conflict(map, backend, "is still the primary of its shard");
  if (const uint32_t slots = slots_with(map.pools.at(backend.pool), change.backend); slots > 0) {
    return conflict(map, backend,
                    "holds replicas of " + std::to_string(slots) + " slots: drain it first");
  }
  if (may_have_the_rest(map.pools.at(backend.pool), change.backend)) {
    return conflict(map, backend,
                    "may have the only copy of some keys: run quorate pool recover first "
                    "(--without gives that copy up)");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RemoveBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const PoolSerial pool = backend.pool;
  const uint64_t epoch = change_ring(map, pool, [&] {
    if (backend.state == BackendState::kRemoved) {
      map.backends.erase(change.backend);
      return;
    }
    backend.state = BackendState::kRemoved;
    backend.by_operator = false;
    forget_former(map.pools.at(pool), change.backend);
  });
  return {number(change.backend), epoch};
}

}  // namespace quorate::cluster::steps
