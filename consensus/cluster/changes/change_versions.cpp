// The cluster version that each change needs (cluster_version.h). A new kind of change does not
// compile until it has a function here, and neither does a new value in a pool's settings.
// Something new needs the version of the first release that has it. An encoded change begins with
// this version, so the versions of releases that are no longer supported stay, too.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

using steps::OneOf;

/// The kinds of release 0.1.0, except those with a function below. This list never grows.
template <OneOf<FoundCluster, AddMember, DescribeMember, RemoveMember, EndSession, RemovePool,
                EjectBackend, RemoveBackend, NoteIdentity, AdmitBackend, SetSlotOwner,
                RaiseSlotConfiguration, TakeLease, RenewLease, EndLease, Recover, BeginMove,
                EndMove, DismissBackend>
              Kind>
ClusterVersion version_needed(const Kind&) {
  return kFirstClusterVersion;
}

/// The same for release 0.3.0.
template <OneOf<ExcludeOwners, ReleasePool, RemoveShard, AdoptServers, AllowScript, BeginDrill,
                BeginFault, EndDrill, CancelMigration, NoteOrphans, AdvanceRollout,
                RaiseGcWatermarks, NoteEvidence, DrainFaultyBackend>
              Kind>
ClusterVersion version_needed(const Kind&) {
  return 3;
}

template <
    OneOf<AcknowledgeLosses, NoteOwnWrites, ReadmitBackend, NotePersistence, NoteUnmarked,
          NoteSuperseded, RequestSave, NoteSave, VoteForAddresses, SetDistantVoters, HandOverSlots>
        Kind>
ClusterVersion version_needed(const Kind&) {
  return 4;
}

ClusterVersion version_needed(Protocol protocol) {
  switch (protocol) {
    case Protocol::kRedis:
    case Protocol::kMemcached: return kFirstClusterVersion;
  }
  return kNewestClusterVersion;
}

ClusterVersion version_needed(OnEject on_eject) {
  switch (on_eject) {
    case OnEject::kKeep:
    case OnEject::kRehash:
    case OnEject::kSpare: return kFirstClusterVersion;
  }
  return kNewestClusterVersion;
}

ClusterVersion version_needed(ring::HashKind hash) {
  switch (hash) {
    case ring::HashKind::kXxh3:
    case ring::HashKind::kOneAtATime:
    case ring::HashKind::kMd5:
    case ring::HashKind::kCrc16:
    case ring::HashKind::kCrc32:
    case ring::HashKind::kCrc32a:
    case ring::HashKind::kFnv1_64:
    case ring::HashKind::kFnv1a_64:
    case ring::HashKind::kFnv1_32:
    case ring::HashKind::kFnv1a_32:
    case ring::HashKind::kHsieh:
    case ring::HashKind::kMurmur:
    case ring::HashKind::kJenkins: return kFirstClusterVersion;
    case ring::HashKind::kRedisCluster: return 3;
  }
  return kNewestClusterVersion;
}

ClusterVersion version_needed(ring::Distribution distribution) {
  switch (distribution) {
    case ring::Distribution::kRing:
    case ring::Distribution::kKetama:
    case ring::Distribution::kModula:
    case ring::Distribution::kRandom:
    case ring::Distribution::kLibmemcachedKetama: return kFirstClusterVersion;
    case ring::Distribution::kLibmemcachedConsistent: return 2;
  }
  return kNewestClusterVersion;
}

/// Release 0.1.0 decodes all these modes, but serves only kNone and kQuorum.
ClusterVersion version_needed(Consistency consistency) {
  switch (consistency) {
    case Consistency::kNone:
    case Consistency::kQuorum: return kFirstClusterVersion;
    case Consistency::kAsync:
    case Consistency::kAll:
    case Consistency::kByzantine: return 3;
  }
  return kNewestClusterVersion;
}

ClusterVersion version_needed(const BackendSpec& backend) {
  return backend.shard.empty() && backend.replicate_from.empty() ? kFirstClusterVersion : 3;
}

ClusterVersion version_needed(const AddBackend& change) {
  return change.replaces != BackendSerial{} ? 4 : version_needed(change.spec);
}

template <OneOf<ReadyBackend, DrainBackend> Kind>
ClusterVersion version_needed(const Kind& change) {
  return change.by_drain_role ? 4 : kFirstClusterVersion;
}

ClusterVersion version_needed(const OpenSession& change) {
  return change.zone.empty() ? kFirstClusterVersion : 3;
}

ClusterVersion version_needed(const ring::PlacementSpec& placement) {
  return placement.shards_all_keys() && placement.default_shard.empty() ? kFirstClusterVersion : 4;
}

ClusterVersion version_needed(const DefinePool& change) {
  const PoolSpec& pool = change.spec;
  ClusterVersion needed =
      std::max({version_needed(pool.protocol), version_needed(pool.consistency),
                version_needed(pool.on_eject), version_needed(pool.placement.hash),
                version_needed(pool.placement.distribution), version_needed(pool.placement)});
  if (pool.is_becoming_none || !pool.policies.has_same_exceptions({}))
    needed = std::max<ClusterVersion>(needed, 4);
  if (pool.bounded_loss || !pool.prefixes.empty() || pool.policies != KeyPolicies{} ||
      pool.mac_key_id != KeyId{})
    needed = std::max<ClusterVersion>(needed, 3);
  if (pool.min_copies != 0) needed = std::max<ClusterVersion>(needed, 4);
  for (const BackendSpec& backend : change.backends) {
    needed = std::max(needed, version_needed(backend));
  }
  return needed;
}

ClusterVersion version_needed(const SetShard& change) {
  if (change.next.min_copies != 1 || !change.next.eligible.empty()) return 4;
  if (change.next.sequence_since != 0) return 4;
  const Shard& next = change.next;
  if (next.recovery != ForcedRecovery()) return 4;
  if (next.was_none) return 4;
  for (const ManagedServer& one : next.managed) {
    if (!one.own_diskless_load.empty() || one.in_sync_until != 0) return 4;
  }
  for (const Rollback& one : next.rollbacks) {
    if (one.sequence != 0 || one.is_from_log) return 4;
  }
  return next.mark_key || !next.given_up.empty() ? 4 : 3;
}

ClusterVersion version_needed(const BeginMigration& change) {
  if (change.skips_saves || change.is_forced || change.has_one_database) return 4;
  return std::max<ClusterVersion>(
      {3, version_needed(change.from.placement), version_needed(change.ring.placement)});
}
ClusterVersion version_needed(const SetMigrationState& change) {
  return change.lost_nodes.empty() ? 3 : 4;
}
ClusterVersion version_needed(const UpdateMigration& change) {
  return change.progress.saving.empty() && change.progress.client_data.empty() &&
                 !change.skips_saves
             ? 3
             : 4;
}
ClusterVersion version_needed(const EndMigration& change) {
  return change.progress.saving.empty() && change.progress.client_data.empty() ? 3 : 4;
}

ClusterVersion version_needed(const NoteLoss& change) {
  return change.findings.bounds != LossBounds{} ? 4 : 3;
}

ClusterVersion version_needed(const NoteJoinRefusal& change) {
  return change.join_refusal.is_mark_changed || change.join_refusal.ignored ? 4 : 3;
}

/// A raise must be possible under every version. The leader waits for the members
/// (group/version_tracker.h).
ClusterVersion version_needed(const RaiseVersion&) { return kFirstClusterVersion; }

ClusterVersion version_needed(const ThawSlots& change) {
  const auto is_old = [](const ThawSlots::Returned& one) { return !one.incarnation; };
  return !change.is_automatic && std::ranges::all_of(change.returned, is_old) ? kFirstClusterVersion
                                                                              : 4;
}

ClusterVersion version_needed(const NotePools& change) {
  const auto is_old = [](const FilePool& pool) {
    return pool.sentinel_address.empty() && !pool.has_sentinel_tls;
  };
  return std::ranges::all_of(change.pools, is_old) ? 3 : 4;
}

ClusterVersion version_needed(const NoteRelease&) { return 2; }
ClusterVersion version_needed(const NoteBusyScripts& change) {
  return change.record == without_users(change.record) ? 3 : 4;
}
ClusterVersion version_needed(const SetPolicies& change) {
  return change.from.has_same_exceptions({}) && change.policies.has_same_exceptions({}) ? 3 : 4;
}
ClusterVersion version_needed(const NotePolicies& change) {
  const auto is_old = [](const PoolKeys& keys) {
    return keys.asked.empty() && keys.asked_except.empty();
  };
  return std::ranges::all_of(change.keys, is_old) ? 3 : 4;
}

}  // namespace

ClusterVersion version_needed_by(const Change& change) {
  return std::visit([](const auto& one) { return version_needed(one); }, change);
}

}  // namespace quorate::cluster
