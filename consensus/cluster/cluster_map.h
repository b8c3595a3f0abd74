// ClusterMap: everything that the group decides, as one value. Proxies that have applied the same
// index hold the same map.
//
// Only apply() (cluster_change.h) changes the map, from committed entries. The map holds no times,
// connections or suspicions: consensus/group notices that a session is silent, and the map only
// records that the session has ended.
//
// Invariants (check_invariants): ids are never reused, so the next_… counters only grow; every
// reference (pool, session, stand-in, owner) is valid; whenever a pool's PoolView changes, the pool
// gets a new epoch that no pool has had before.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/base/version.h"
#include "consensus/cluster/busy_scripts.h"
#include "consensus/cluster/cluster_version.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/key_policies.h"
#include "consensus/cluster/loss.h"
#include "consensus/cluster/migration.h"
#include "consensus/cluster/persistence.h"
#include "consensus/cluster/prefix_rule.h"
#include "consensus/cluster/shard.h"
#include "consensus/cluster/topology.h"
#include "consensus/raft/ids.h"

namespace quorate::cluster {

using raft::Index;
using raft::MemberId;
using raft::number;

/// Identifies one run of a proxy process. Never reused, because the id is part of key versions.
enum class SessionId : uint32_t {};  // 0: none
enum class LeaseId : uint64_t {};    // 0: none

constexpr uint32_t number(SessionId id) { return static_cast<uint32_t>(id); }
constexpr uint64_t number(LeaseId id) { return static_cast<uint64_t>(id); }

/// The number of slots of a quorum pool. A slot is the unit of fencing and ownership.
inline constexpr uint16_t kSlots = 4096;

/// The maximum size of a slot's replica set.
inline constexpr size_t kMaxReplicas = 7;

// Size limits of the map. A change that would exceed a limit is refused.
inline constexpr size_t kMaxMembersInMap = 256;
inline constexpr size_t kMaxSessions = 8192;
inline constexpr size_t kMaxPools = 256;
inline constexpr size_t kMaxBackends = 4096;  ///< in all pools, including removed backends
inline constexpr size_t kMaxLeases = 256;
inline constexpr size_t kMaxFaults = 32;  ///< of a drill, at a time
inline constexpr size_t kMaxNameBytes = 255;
inline constexpr size_t kMaxTextBytes = 4096;  ///< a lease's description

enum class MemberRole : uint8_t { kVoter, kLearner, kObserver };

/// A pool in the file of a member. See pool_access.h.
struct FilePool {
  std::string name;
  bool has_tls = false;  ///< for any of its servers
  /// The "host:port" at which the clients of other proxies find this member. May be empty.
  std::string client_address{};
  bool has_client_tls = false;  ///< at `client_address`
  KeyId mac_key_id{};
  std::string sentinel_address{};  ///< the "host:port" of the Sentinel port. May be empty
  bool has_sentinel_tls = false;

  bool operator==(const FilePool&) const = default;
};

using MembersByBackend = std::map<BackendSerial, std::vector<MemberId>>;

struct Member {
  MemberId id{};
  std::string name;                         ///< may be empty, otherwise unique
  std::string address;                      ///< the member's peer address
  MemberRole role = MemberRole::kObserver;  ///< from the last committed configuration
  std::string release{};  ///< the release that the member ran last; empty before cluster version 2
  std::string zone{};     ///< the zone of the member's last session
  bool has_named_pools = false;
  std::vector<FilePool> pools{};  ///< ascending by name

  bool operator==(const Member&) const = default;
};

/// The encryption keys that a process has for a pool that it serves.
struct PoolKeys {
  PoolSerial pool{};
  std::vector<KeyId> ids{};
  /// The encrypt_prefixes of its file, with the stage that the file asks for.
  std::vector<ListedPrefix> asked{};
  std::vector<std::string> asked_except{};  ///< the encrypt_except of its file

  bool operator==(const PoolKeys&) const = default;
};

struct Session {
  SessionId id{};
  Nonce nonce;        ///< chosen by the process, so that a retry gets the same session
  MemberId member{};  ///< 0: not a member of the Raft group
  std::string name;
  std::string address;
  bool coordinator = false;  ///< may own slots
  /// The session expires after this much silence from its process. 0 selects the group's own
  /// timeout, which is below a second.
  uint32_t ttl_ms = 0;
  std::string zone{};  ///< may be empty
  /// The process uses no key policies that were replaced at this epoch or before. Its connections
  /// have the fences of that epoch in their names.
  uint64_t policies_epoch = 0;
  bool has_named_keys = false;
  std::vector<PoolKeys> keys{};  ///< ascending by pool
  /// The process has compared its writes with the records of losses up to this index of the map.
  Index checked_index = 0;

  bool operator==(const Session&) const = default;
};

enum class OnEject : uint8_t {
  kKeep,    ///< commands for the ejected backend's keys fail immediately
  kRehash,  ///< the keys move to the next backend on the ring
  kSpare,   ///< a spare takes the backend's exact place; like kKeep while no spare is free
};

/// The settings of health checks. They are in the map so that all voters use the same ones.
struct DetectionSpec {
  uint32_t interval_ms = 200;  ///< between two probes of one voter
  uint32_t deadline_ms = 250;  ///< the timeout of one probe
  uint32_t count = 2;          ///< consecutive failures to eject; at least 2, or 0 for never
  uint32_t readmit_count = 3;  ///< consecutive replies to return to service
  /// minimum time out of service after a second ejection; doubles
  uint32_t backoff_ms = 2'000;
  uint32_t backoff_max_ms = 60'000;  ///< the limit of that doubling
  uint32_t steady_ms = 60'000;       ///< uptime after which earlier ejections are forgotten

  bool operator==(const DetectionSpec&) const = default;
};

/// The settings of a pool that all proxies must share.
struct PoolSpec {
  std::string name;
  Protocol protocol = Protocol::kRedis;
  Consistency consistency = Consistency::kNone;
  OnEject on_eject = OnEject::kKeep;
  uint32_t replicas = 1;
  uint32_t min_up = 1;
  ring::PlacementSpec placement;
  DetectionSpec detection;
  /// With kAsync: a primary refuses writes while the replica that is in sync is silent.
  bool bounded_loss = false;
  /// True while the replicas of a Redis pool leave. `consistency` holds until the last one has been
  /// released, and then becomes kNone.
  bool is_becoming_none = false;
  std::vector<PrefixRule> prefixes{};  ///< ascending by prefix
  KeyPolicies policies{};
  KeyId mac_key_id{};       ///< with kByzantine: the key that every serving proxy must have
  uint32_t min_copies = 0;  ///< see Shard::min_copies; 0: the size of each shard decides

  bool is_quorum() const { return cluster::is_quorum(consistency); }
  /// Returns true if the pool or one of its prefix rules has this consistency.
  bool has_keys_with(Consistency mode) const {
    return consistency == mode || std::ranges::contains(prefixes, mode, &PrefixRule::consistency);
  }
  bool has_redis_cluster_slots() const { return placement.hash == ring::HashKind::kRedisCluster; }
  bool operator==(const PoolSpec&) const = default;
};

enum class SlotPhase : uint8_t {
  kStable,
  kJoint,  ///< the slot is moving, and needs majorities of both the old and the new replicas
};

/// The backends that store a slot's keys, with one place for each replica.
struct SlotReplicas {
  struct Place {
    /// 0 if the replica has lost its data. The empty place counts for majorities until a move.
    BackendSerial backend{};
    /// The slot's configuration when the backend joined. The backend's older data does not count.
    uint32_t joined = 0;
    /// The backend that lost this place and may return with its persisted data (ThawSlots). If it
    /// is admitted, it has returned with a synced log (ReadmitBackend).
    BackendSerial former{};
    /// The value of `joined` for a former replica that has evicted keys. If that replica returns,
    /// its missing keys do not count as deleted.
    static constexpr uint32_t kWithGaps = UINT32_MAX;

    bool operator==(const Place&) const = default;
  };
  std::array<Place, kMaxReplicas> places{};  ///< ascending by serial
  uint8_t count = 0;

  std::span<const Place> all() const { return {places.data(), count}; }
  bool contains(BackendSerial backend) const;
  /// Returns true if a majority of the replicas still have their data, and so have every write.
  bool has_majority() const;
  bool operator==(const SlotReplicas&) const = default;
};

/// The slots [first, first + count), which all have the same state.
struct SlotRun {
  static constexpr uint16_t kNowhere = UINT16_MAX;

  uint16_t first = 0;
  uint16_t count = 0;
  uint32_t configuration = 1;  ///< "cfg": only grows
  SessionId owner{};           ///< 0 if the slots have no owner
  SlotPhase phase = SlotPhase::kStable;
  uint16_t replica_set = 0;  ///< index into Pool::replica_sets; the old set in kJoint
  uint16_t next = kNowhere;  ///< the new set in kJoint
  /// True if the move cannot be rolled back: after ThawSlots, writes made during the move may exist
  /// only on the new replicas.
  bool only_onward = false;

  bool operator==(const SlotRun&) const = default;
};

/// How far `quorate pool release` has given the servers of a pool back.
enum class ReleaseStage : uint8_t {
  kManaged,
  kReleasing,  ///< the cluster leaves the servers alone; they may still have its settings and keys
  kReleased,
};

struct Pool {
  PoolSerial serial{};
  PoolSpec spec;
  uint64_t epoch = 0;  ///< identifies the current PoolView; unique across all pools
  /// Ascending runs that cover all slots; neighbours differ. Empty except in a quorum pool.
  std::vector<SlotRun> slots;
  /// The distinct replica sets that the runs refer to, in the order of first use.
  std::vector<SlotReplicas> replica_sets;
  /// The nodes of the ring, in the order of their creation. Empty if each backend is a node.
  /// A pool keeps its shards when it goes back to kNone, so that no view is ever used again.
  std::vector<Shard> shards;
  uint32_t removed_view = 0;  ///< no server of a removed shard has a higher view or fence
  Losses losses{};
  /// The last files that had the pool gave none of its servers TLS. False while that is unknown.
  bool is_plain_text = false;
  /// The sessions that own no slots because of broken links, ascending. Some may have ended.
  std::vector<SessionId> excluded_owners{};
  std::optional<Migration> migration{};
  EndedMigration last_migration{};
  /// The epoch of the last pause of a migration or of the last fencing of a rollout, or 0. With
  /// memcached, a migration's begin and cutover count. The servers refuse proxies that lack it.
  uint64_t migration_fence = 0;
  Orphans orphans{};
  ReleaseStage release = ReleaseStage::kManaged;
  Rollout rollout{};
  /// With kByzantine, by slot: no value is left at or below this version. Empty until the first
  /// raise.
  std::vector<base::Version> gc_watermarks{};
  /// How often keys have got other owners for good, from cluster version 4 on. 0 in a quorum pool.
  uint64_t ring_changes = 0;
  /// True if the pool had `all` before cluster version 4. Its shards keep a min_copies of 1 until
  /// an operator sets another one.
  bool predates_min_copies = false;
  /// The voters that are much farther from the servers than others, ascending. They get slots only
  /// while no other voter may own them (group/distant_voters.h). Some may have been removed.
  std::vector<MemberId> distant_voters{};
  /// By number: the Shard::name that people see as "shard-NUMBER" (shard_name.h), or "". The entry
  /// of a removed shard stays until another shard takes the number.
  std::vector<std::string> numbered_shards{};

  bool is_released() const { return release != ReleaseStage::kManaged; }
  const Shard* find_shard(std::string_view name) const;
  bool operator==(const Pool&) const = default;
};

/// The settings of a backend.
struct BackendSpec {
  std::string name;  ///< unique within the pool; hashed by the ring, unless `shard` is set
  std::string address;
  std::string zone;
  uint32_t weight = 1;
  bool spare = false;   ///< serves only as a stand-in for an ejected backend
  std::string shard{};  ///< the name of the backend's shard; empty if that is `name`
  /// The host:port at which the other servers of the shard reach this one; empty if at `address`.
  std::string replicate_from{};

  bool operator==(const BackendSpec&) const = default;
};

inline const std::string& shard_name_of(const BackendSpec& spec) {
  return spec.shard.empty() ? spec.name : spec.shard;
}

/// An answer that no correct server of a byzantine pool can give. All texts are printable.
struct FaultEvidence {
  std::string what{};  ///< empty if there is no evidence
  std::string key{};
  std::string seen_by{};  ///< the name of the proxy
  uint64_t unix_seconds = 0;

  bool operator==(const FaultEvidence&) const = default;
};

/// The saves of one server that steps wait for. Requests have numbers: see changes/saves.h.
struct Saves {
  uint64_t requested = 0;
  uint64_t finished = 0;
  Persistence least = Persistence::kUnknown;  ///< what the pending requests need of the server
  std::string problem{};                      ///< why it cannot finish them; follows its address
  uint64_t awaited = 0;     ///< the request that others finish before its own files are given up
  uint64_t skipped_in = 0;  ///< the pool's epoch in which an operator has done without its save

  bool is_pending() const { return finished < requested; }
  bool operator==(const Saves&) const = default;
};

/// The IP address of a backend that is given by a DNS name (changes/address_changes.cpp).
struct Resolution {
  struct Vote {
    SessionId voter{};  ///< may have ended; the vote then counts no more
    std::string ip{};

    bool operator==(const Vote&) const = default;
  };
  std::string ip{};  ///< empty until the voters have agreed
  std::string former_ip{};
  std::vector<Vote> votes{};  ///< for other addresses than `ip`; at most one of each voter

  bool operator==(const Resolution&) const = default;
};

struct Backend {
  BackendSerial serial{};
  PoolSerial pool{};
  BackendSpec spec;
  BackendState state = BackendState::kUp;
  bool by_operator = false;       ///< ejected by an operator, so not readmitted automatically
  std::string run_id;             ///< identifies the server process; empty if unknown
  Nonce incarnation;              ///< chosen at admission; zero if not admitted
  BackendSerial stands_in_for{};  ///< the backend that this spare replaces, or 0
  uint32_t flaps = 0;             ///< ejections without a steady time between them
  JoinRefusal join_refusal{};
  Origin adopted{};          ///< data of this origin counts as the backend's own (AdoptServers)
  FaultEvidence evidence{};  ///< the first one; only an operator clears it
  uint32_t evidence_cleared = 0;  ///< how often an operator has done that
  /// In a Redis pool without replicas: the process and its data when the leader last saw no
  /// foreign mark there. A mark that appears in the same data is forged.
  std::string unmarked_data{};
  uint32_t forgeries = 0;  ///< how often the leader has deleted such a mark
  /// In such a pool: the data id that the server must show, if it shows any (data_mark.h). 0 until
  /// the server has run a script.
  uint64_t data_id = 0;
  bool refuses_data_id = false;  ///< the leader cannot write that id
  Nonce former_incarnation{};    ///< the one that the backend has lost; zero while it is admitted
  /// What the leader saw last in the settings of the Redis server. It outlives a restart, so it
  /// tells what the server's files can hold (changes/persistence_changes.cpp).
  Persistence persistence = Persistence::kUnknown;
  Saves saves{};
  /// The server of the same shard that was to leave when this one was added, or 0. That server does
  /// not raise Shard::min_copies.
  BackendSerial replaces{};
  /// In a pool with replicas: redis::usable_busy_threshold_ms(), as the leader saw it last.
  uint32_t busy_threshold_ms = 0;
  Resolution resolution{};  ///< the same in all backends with this address, or empty

  bool is_faulty() const { return !evidence.what.empty(); }
  bool operator==(const Backend&) const = default;
};

enum class LeaseKind : uint8_t { kDrill, kFault };

/// A drill or a fault that must not outlive its requester.
struct Lease {
  LeaseId id{};
  Nonce nonce;
  LeaseKind kind{};
  SessionId holder{};  ///< 0 if the lease is not tied to a session
  uint32_t ttl_ms = 0;
  std::string what;    ///< a description for the executing proxy; opaque here
  uint64_t drill = 0;  ///< the number of the drill that the lease belongs to; 0 after TakeLease

  bool operator==(const Lease&) const = default;
};

/// ClusterMap::drill_ending after the lease of a drill has expired.
inline constexpr const char* kDrillExpired = "its time is over";

struct ClusterMap {
  Nonce cluster;  ///< the cluster's id; zero until founded
  /// Starts at 1 and grows with each forced recovery. An index identifies a map only within one
  /// generation.
  uint32_t generation = 1;
  Index index = 0;                                        ///< the last applied entry
  uint64_t epoch = 0;                                     ///< the last epoch assigned to a pool
  ClusterVersion cluster_version = kFirstClusterVersion;  ///< only rises; see cluster_version.h

  std::map<MemberId, Member> members;
  std::map<SessionId, Session> sessions;
  std::map<PoolSerial, Pool> pools;
  std::map<BackendSerial, Backend> backends;
  std::map<LeaseId, Lease> leases;
  std::vector<BusyScripts> busy_scripts;  ///< the oldest first

  uint64_t next_member = 1;
  uint32_t next_session = 1;
  uint32_t next_pool = 1;
  uint32_t next_backend = 1;
  uint64_t next_lease = 1;
  uint64_t last_drill = 0;   ///< the number of the running drill, or else of the last one
  std::string drill_ending;  ///< how the last drill has ended; empty while it runs
  /// The address of a server that has shown that a newer map than this one is or was in use
  /// (NoteSuperseded), or empty. The leader then leaves all servers alone, and no proxy is ready.
  std::string superseded_at{};
  uint32_t newer_generation = 0;  ///< of that map; 0 if the server does not tell

  bool is_superseded() const { return !superseded_at.empty(); }
  const Pool* find_pool(std::string_view name) const;
  /// Returns the backend of that name, or nullptr. Ignores removed backends.
  const Backend* find_backend(PoolSerial pool, std::string_view name) const;
  /// Returns the pool's backends, ascending by serial, without the removed ones.
  std::vector<const Backend*> backends_in(PoolSerial pool) const;
  const Member* find_member(std::string_view name) const;
  const Session* find_session(const Nonce& nonce) const;
  /// Returns the lease of the running drill, or nullptr.
  const Lease* drill() const;
  /// Returns the spare that replaces `backend`, or nullptr.
  const Backend* stand_in_of(BackendSerial backend) const;

  bool operator==(const ClusterMap&) const = default;
};

/// Returns true if the backend is an old or a new member of any slot.
bool holds_slots(const Pool& pool, BackendSerial backend);
/// Returns true if a majority that the slots need has lost its data. Frozen slots cannot be read,
/// written or moved until ThawSlots.
bool is_frozen(const Pool& pool, const SlotRun& run);
/// Returns the run that contains `slot`. REQUIRES: pool.spec.is_quorum(), slot < kSlots.
const SlotRun& run_of(const Pool& pool, uint16_t slot);

/// Returns the shard of `backend`, or nullptr if its pool has no shards or the backend is removed.
const Shard* shard_of(const ClusterMap& map, const Backend& backend);
/// Returns true if the backend is the primary of a shard.
bool is_primary(const ClusterMap& map, const Backend& backend);
/// Returns true if the backend is up, or drains but is still its shard's primary. Only such a
/// backend can be ejected.
bool is_in_service(const ClusterMap& map, const Backend& backend);
/// Returns the servers of a shard, ascending by serial, without the removed ones.
std::vector<const Backend*> servers_of(const ClusterMap& map, const Pool& pool, const Shard& shard);
/// The same for a node of the ring by its name, also in a pool without shards.
std::vector<const Backend*> servers_of(const ClusterMap& map, PoolSerial pool,
                                       std::string_view node);
/// Returns true if a replica is in sync, promotable and not ejected, so that the shard can fail
/// over.
bool has_failover_target(const ClusterMap& map, const Shard& shard);
/// Returns which shard of a Redis pool is not healthy enough for another consistency, or nullopt.
std::optional<std::string> refusal_for_new_consistency(const ClusterMap& map, const Pool& pool);
/// Returns what a pool that is becoming kNone still waits for, or nullopt.
std::optional<std::string> refusal_for_none(const ClusterMap& map, const Pool& pool);
/// Returns true if `server` is a former primary whose unshipped writes have not been read back yet.
/// Such a server must not join, because a join deletes these writes.
bool has_unread_writes(const Pool& pool, const ShardServer& server);
/// Returns the number of the pool's newest loss that is an incident, or 0 if there is none. Its
/// record may have been dropped.
uint64_t newest_unacknowledged_loss(const ClusterMap& map, const Pool& pool);

/// Returns the first violated invariant, or nullopt. Used to validate decoded maps.
std::optional<std::string> problem_with(const ClusterMap& map);
/// ASSERTs that all invariants hold.
void check_invariants(const ClusterMap& map);

const char* to_string(MemberRole role);
const char* to_string(OnEject on_eject);
const char* to_string(BackendState state);

}  // namespace quorate::cluster
