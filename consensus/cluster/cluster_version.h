// The cluster version: which changes a cluster may make, and what each change does. Proxies of two
// releases work together, because both behave as the map's version says
// (ClusterMap::cluster_version). The version only rises, by RaiseVersion, and only when every
// member knows the new version.
//   version release   what is new
//   1       0.1.0
//   2       0.2.0     NoteRelease, Member::release, Distribution::kLibmemcachedConsistent,
//                     forwarded ZRANK and ZREVRANK with WITHSCORE (backends/redis/newer_forms.h)
//   3       0.3.0     shards: Consistency::kAsync and kAll, SetShard, RemoveShard, Pool::shards,
//                     BackendSpec::shard and replicate_from, PoolSpec::bounded_loss and prefixes
//                     NoteLoss, Pool::losses, NoteJoinRefusal, Backend::join_refusal
//                     marks in the servers' data (data_mark.h), AdoptServers, Backend::adopted
//                     drills: BeginDrill, BeginFault, EndDrill, Lease::drill, drill links between
//                     proxies (proxy/member/peers/drill_links.h), the zones of members and sessions
//                     NotePools, Member::pools, Pool::is_plain_text (pool_access.h)
//                     transactions: marks in metas, records, forwarded steps
//                     (backends/redis/quorum/step.h)
//                     generations of fences (backends/redis/quorum/batches.h); RaiseVersion
//                     raises the configurations of all slots for them
//                     NoteBusyScripts, AllowScript, ClusterMap::busy_scripts
//                     link states between proxies (group/connectivity.h)
//                     ExcludeOwners, Pool::excluded_owners (group/owner_placement.h)
//                     ReleasePool, Pool::release
//                     HashKind::kRedisCluster, and its ranges of slots (slot_targets.h)
//                     migrations (migration.h) and their changes, NoteOrphans, Pool::orphans
//                     key policies and their rollout (key_policies.h): SetPolicies, NotePolicies,
//                     AdvanceRollout, fences in memcached and quorum pools, epochs in forwards
//                     Consistency::kByzantine, the ids of MAC keys, RaiseGcWatermarks,
//                     NoteEvidence, DrainFaultyBackend (changes/faulty_servers.h)
//   4       0.4.0     PoolKeys::asked, the clients' commands in audit notes, client data in the
//                     notes of CopyAlarms
//                     the exceptions of KeyPolicies, PoolKeys::asked_except, encoded hashes
//                     MACs in marks and claims at servers (data_mark.h), Shard::mark_key,
//                     NoteUnmarked, Backend::unmarked_data and forgeries,
//                     data ids (data_mark.h), Backend::data_id and refuses_data_id,
//                     JoinRefusal::is_mark_changed and ignored, ManagedServer::own_diskless_load
//                     Backend::persistence, ManagedServer::in_sync_until and rewrites,
//                     Rollback::sequence, Shard::given_up
//                     PoolSpec::is_becoming_none, Pool::removed_view, Shard::was_none,
//                     NoteOrphans with since 0
//                     Migration::cutover_epoch, skips_saves, is_forced and lost_nodes,
//                     LossCause::kMigration, MigrationProgress::saving, Migration::has_one_database
//                     AcknowledgeLosses, Losses::acknowledged and dropped, Loss::is_expected,
//                     LossFindings::bounds, Pool::ring_changes
//                     RequestSave, NoteSave, Backend::saves (changes/saves.h)
//                     Shard::recovery, LossCause::kMemberRecovery, NoteSuperseded,
//                     ClusterMap::superseded_at and newer_generation
//                     the sequence number (data_mark.h), Shard::sequence_since and
//                     writers_known_since, NoteOwnWrites, Session::checked_index, Loss::proof
//                     NotePersistence, Backend::persistence, ReadmitBackend,
//                     Backend::former_incarnation; ThawSlots admits, leaves a Loss, or is automatic
//                     FilePool::sentinel_address and has_sentinel_tls, Backend::busy_threshold_ms
//                     VoteForAddresses, Backend::resolution
//                     ScriptPattern::user, BusyScripts::is_running
//                     min_copies of PoolSpec and Shard, Shard::eligible, Pool::predates_min_copies
//                     AddBackend::replaces, Backend::replaces
//                     by_drain_role of DrainBackend and ReadyBackend
//                     idle observers: group::SetInterval, Options::observer_session_timeout
//                     PlacementSpec::sharded_prefixes and default_shard
//                     the bounds of lease records, and their sums (backends/redis/lease_script.h)
//                     commit groups (backends/redis/quorum/commit_group.h), timeouts in forwards
//                     SetDistantVoters, Pool::distant_voters, HandOverSlots, group::RoundTripTimes
//                     Pool::numbered_shards
//
// Every proxy knows kOldestSupportedVersion. A map may still have an older version: a new cluster
// has version 1 until all its founders have answered, and a log is replayed from its beginning.
//
// A released version never changes. To add something in the next release:
//  - Raise kNewestClusterVersion, once per release, and add a line to the table.
//  - A new kind of change, or a new value in an old kind: name its version in change_versions.cpp.
//  - A new field: write `if (io.version() >= N) io(m.field)` in cluster_codec.cpp. A change that
//    sets the field needs version N, too.
//  - Another effect of an old change, a new message between proxies, or a new format on the
//    servers: use it only if `map.cluster_version >= N`. A proxy that is cut off still has an older
//    map.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::cluster {

using ClusterVersion = uint16_t;

inline constexpr ClusterVersion kFirstClusterVersion = 1;
inline constexpr ClusterVersion kNewestClusterVersion = 4;

/// A peer or a data_dir of an older release than this one is refused.
inline constexpr std::string_view kOldestSupportedRelease = "0.3.0";
inline constexpr ClusterVersion kOldestSupportedVersion = 3;

inline constexpr size_t kMaxReleaseBytes = 32;

/// The program that a proxy runs, as the proxy describes it to its peers.
struct Program {
  ClusterVersion cluster_version =
      kNewestClusterVersion;  ///< the proxy knows all versions up to this one
  std::string release;        ///< such as "0.3.0"

  bool operator==(const Program&) const = default;
};

/// Returns "release 0.3.0 with cluster version 3".
std::string to_string(const Program& program);

/// Returns the message for a program that does not know the version that its cluster uses.
std::string too_old(const Program& program, ClusterVersion used);

}  // namespace quorate::cluster
