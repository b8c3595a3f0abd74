// The changes of the ClusterMap that members propose, replicate and apply.
//
//   validate(map, change)       before proposing: returns the refusal, if any
//   apply(map, index, change)   after the commit: validates again, as the map may have changed,
//                               then applies or refuses the change, with one result on all members
//
// The functions are pure: the effect of a change depends only on the map and the change. Random and
// observed values (nonces, the voters that saw a failure) are part of the change.
//
// Each change needs a cluster version, and a map with an older version refuses it.
// cluster_version.h explains how to add a change.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/raft/configuration.h"

namespace quorate::cluster {

// ---- The cluster and its members. Raft's own configuration entries decide which members vote.

struct FoundCluster {  ///< sets the cluster's id, once
  Nonce cluster;
};
/// Allocates an id for a member that may then join the Raft group.
struct AddMember {
  std::string name;
  std::string address;
};
struct DescribeMember {  ///< sets a member's name and address
  MemberId member{};
  std::string name;
  std::string address;
};
struct RemoveMember {  ///< deletes a member that is neither voter nor learner
  MemberId member{};
};

/// Records the pools of a member's file, and gives the slots to the members that may connect.
struct NotePools {
  MemberId member{};
  std::vector<FilePool> pools;  ///< ascending by name
};

// ---- Sessions.

struct OpenSession {
  Nonce nonce;
  MemberId member{};
  std::string name;
  std::string address;
  bool coordinator = false;
  uint32_t ttl_ms = 0;
  /// A session that was opened under an older cluster version gets its zone from a repetition of
  /// this change.
  std::string zone{};
};
enum class SessionEnd : uint8_t { kLeft, kLost, kExpired };
/// Ends a session. Each of its slots goes to the first candidate among the remaining coordinators.
struct EndSession {
  SessionId session{};
  SessionEnd cause{};
};

// ---- Pools and backends.

/// Creates or updates a pool. Backends that are not listed are removed, and known backends keep
/// their state. New backends start as up in a new pool without replicas, and otherwise as joining.
struct DefinePool {
  PoolSpec spec;
  std::vector<BackendSpec> backends;
  bool only_if_absent = false;
};
struct RemovePool {
  PoolSerial pool{};
};
/// Ends the management of a pool's servers. The pool gets Consistency::kNone.
struct ReleasePool {
  PoolSerial pool{};
  ReleaseStage stage = ReleaseStage::kReleasing;
  /// The first of these changes is refused unless the pool still has this epoch and these shards.
  uint64_t epoch = 0;
  std::vector<uint32_t> shard_indexes{};
};
struct AddBackend {
  PoolSerial pool{};
  BackendSpec spec;
  BackendSerial replaces{};  ///< see Backend::replaces
};
enum class Cause : uint8_t {
  kEvidence,        ///< the health checks of a majority of the voters
  kOperator,        ///< an operator's command, subject to min_up
  kOperatorForced,  ///< an operator's command that overrides min_up
};
struct EjectBackend {
  BackendSerial backend{};
  Cause cause{};
  bool was_steady = false;                ///< up long enough for earlier ejections to be forgotten
  std::vector<MemberId> agreeing_voters;  ///< the voters that saw the backend fail, ascending
};
/// Sets an ejected, joining or draining backend to up. An operator also clears its evidence.
struct ReadyBackend {
  BackendSerial backend{};
  Cause cause{};
  std::vector<MemberId> agreeing_voters;  ///< the voters that saw the backend reply, ascending
  bool by_drain_role = false;             ///< as in DrainBackend
};
struct DrainBackend {
  BackendSerial backend{};
  bool force = false;  ///< overrides min_up
  /// An operator with the role drain has asked: refused if it would end an ejection, or move keys.
  bool by_drain_role = false;
};
/// Marks a draining, joining or ejected backend as removed. Deletes an already removed backend.
struct RemoveBackend {
  BackendSerial backend{};
};
/// Records the server process at a backend's address, at first contact or after a restart. In a
/// quorum pool, a restarted backend must be admitted again.
struct NoteIdentity {
  BackendSerial backend{};
  std::string expected_run_id;  ///< the change is refused if the map has a different run_id
  std::string run_id;
};
/// Replaces one voter's votes in Backend::resolution.
struct VoteForAddresses {
  static constexpr size_t kMaxVotes = 256;
  struct Vote {
    std::string address;      ///< BackendSpec::address
    std::string expected_ip;  ///< the vote is ignored unless this is Resolution::ip
    std::string ip;           ///< empty to take the vote back
  };
  SessionId voter{};  ///< 0 without a cluster
  std::vector<Vote> votes{};
};
/// Records that the backend carries the marker of `incarnation`, and so counts as a replica.
struct AdmitBackend {
  BackendSerial backend{};
  Nonce expected;
  Nonce incarnation;
};
/// Admits a restarted backend that has synced every write, with its data and its former
/// incarnation. Its file may be older than it should be, so its places stay empty: a move or
/// ThawSlots fills them.
struct ReadmitBackend {
  BackendSerial backend{};
  std::string run_id;  ///< must equal the backend's current run_id
  Nonce incarnation;   ///< must equal Backend::former_incarnation
};
/// Stops counting a backend's data: an admitted backend has evicted keys, or a restarted backend is
/// given up. The backend must be admitted again, and then starts empty.
struct DismissBackend {
  BackendSerial backend{};
  Nonce expected;  ///< must equal the current incarnation, which is zero after a restart
  /// If true, even ThawSlots may not use the backend's data for slots that lose their majority.
  bool for_good = false;
};

// ---- Slots.

struct SetSlotOwner {  ///< leaves the slots' configurations unchanged
  PoolSerial pool{};
  uint16_t first = 0;
  uint16_t count = 0;
  SessionId owner{};
};
struct ExcludeOwners {  ///< replaces Pool::excluded_owners, and spreads the slots over the others
  PoolSerial pool{};
  std::vector<SessionId> sessions;
};
struct SetDistantVoters {  ///< replaces Pool::distant_voters. No slot moves until HandOverSlots
  struct Voter {
    MemberId member{};
    uint32_t round_trip_ms = 0;  ///< only for the log; 0 if unknown
  };
  PoolSerial pool{};
  std::vector<Voter> voters;
};
struct HandOverSlots {  ///< each slot of the session goes to its first candidate, in all pools
  SessionId session{};
};
struct RaiseSlotConfiguration {
  PoolSerial pool{};
  uint16_t first = 0;
  uint16_t count = 0;
};

/// The maximum number of slots in one BeginMove or EndMove.
inline constexpr size_t kMaxSlotsInMove = 256;

/// Starts moving slots to new replicas: raises their configuration and enters kJoint.
struct BeginMove {
  struct Slot {
    uint16_t slot = 0;
    uint32_t configuration = 0;              ///< must equal the slot's current configuration
    std::vector<BackendSerial> replica_set;  ///< one per replica, ascending
  };
  PoolSerial pool{};
  std::vector<Slot> slots;  ///< ascending
};
/// Ends a move: raises the configuration and enters kStable with the new replicas. With `back`, the
/// slots return to the old replicas, a majority of which also has every write made during the move.
struct EndMove {
  struct Slot {
    uint16_t slot = 0;
    uint32_t configuration = 0;
  };
  PoolSerial pool{};
  std::vector<Slot> slots;  ///< ascending
  bool back = false;
};

/// Recovers frozen slots, in which a majority of the replicas has lost its data. The slots get a
/// new configuration and continue with the data of the remaining and the returned replicas, or
/// empty if there are none. Writes that these replicas lack are lost for good. The change is
/// refused while a backend that may have more data has neither returned nor been given up. From
/// cluster version 4 on it leaves a Loss, unless all replicas are intact or were readmitted.
struct ThawSlots {
  struct Returned {
    BackendSerial backend{};
    std::string run_id;  ///< must equal the backend's current run_id
    /// The marker in its fence, with which it is admitted. Zero before cluster version 4.
    Nonce incarnation{};
  };
  PoolSerial pool{};
  /// Restarted backends, ascending. They must not have been emptied since.
  std::vector<Returned> returned;
  /// Recovers only the slots that lose nothing, and all of whose replicas are in `returned`.
  bool is_automatic = false;
};

// ---- Leases.

struct TakeLease {
  Nonce nonce;
  LeaseKind kind{};
  SessionId holder{};
  uint32_t ttl_ms = 0;
  std::string what;
};
struct RenewLease {
  LeaseId lease{};
};
struct EndLease {
  LeaseId lease{};
  bool expired = false;
};

// ---- After the majority was lost.

/// The first change after `member recover --force`. Starts a new generation, and raises all numbers
/// and epochs above any value that the lost majority may have issued.
struct Recover {
  uint32_t generation = 0;  ///< must exceed the map's generation
  uint32_t least_session = 0;
  uint64_t raise_epochs_by = 0;
  uint32_t raise_configurations_by = 0;  ///< also raises the indexes and views of shards
};
/// Sets ClusterMap::superseded_at, which only Recover clears. Refused unless the server shows a
/// higher generation than the map has, or a higher configuration than any slot of its pool.
struct NoteSuperseded {
  BackendSerial backend{};
  uint32_t generation = 0;
  uint32_t configuration = 0;
};

// ---- Releases.

/// Makes the cluster use a newer version. A program that does not know it stops applying changes.
struct RaiseVersion {
  ClusterVersion cluster_version = 0;
};
struct NoteRelease {  ///< sets Member::release
  MemberId member{};
  std::string release;
};

// ---- Shards.

/// Replaces the shard of the same name, and raises its index. The change is refused unless
/// `next.index` is the shard's current index. A new primary that is not the failover target leaves
/// a Loss.
struct SetShard {
  /// Writes that a server has taken outside the shard. They leave a Loss, too.
  struct OutsideWrites {
    ShardServer server{};  ///< no backend if there are none
    uint64_t count = 0;
    std::string stream{};  ///< see LossFindings
    uint64_t offset = 0;
  };
  PoolSerial pool{};
  Shard next;
  OutsideWrites outside{};
};
/// Deletes a shard with all its servers. Its keys belong to other shards from then on.
struct RemoveShard {
  PoolSerial pool{};
  std::string name;
};
/// Replaces the findings about a failover by findings of a later stage.
struct NoteLoss {
  PoolSerial pool{};
  uint64_t number = 0;
  LossFindings findings;
};
/// Ends the incident of the pool's losses up to this number. A later loss stays an incident.
struct AcknowledgeLosses {
  PoolSerial pool{};
  uint64_t number = 0;
};
/// A proxy has compared its acknowledged writes with each RestartProof up to `index`.
struct NoteOwnWrites {
  static constexpr size_t kMaxMissing = kMaxBackends;
  /// A record whose data may lack a write of this proxy.
  struct Missing {
    PoolSerial pool{};
    uint64_t number = 0;
    bool is_certain = false;
  };
  SessionId session{};
  Index index = 0;
  std::vector<Missing> missing{};
};
struct NoteJoinRefusal {  ///< sets Backend::refusal
  BackendSerial backend{};
  JoinRefusal join_refusal;
};

struct NoteUnmarked {  ///< sets Backend::unmarked_data; skips the backends that are gone
  struct Server {
    BackendSerial backend{};
    std::string data;
    bool was_forged = false;  ///< raises Backend::forgeries
  };
  struct DataId {  ///< sets Backend::data_id and refuses_data_id, unless the address has changed
    BackendSerial backend{};
    std::string address;
    uint64_t id = 0;
    bool is_refused = false;
  };
  std::vector<Server> servers;
  std::vector<DataId> ids{};
};

struct NotePersistence {  ///< sets Backend::persistence; skips a server that may not be recorded
  struct Server {
    BackendSerial backend{};
    std::string run_id;  ///< the process whose settings these are
    Persistence persistence{};
  };
  std::vector<Server> servers;
  /// The same look at a server's settings also gives Backend::busy_threshold_ms.
  struct BusyThreshold {
    BackendSerial backend{};
    uint32_t time_ms = 0;
  };
  std::vector<BusyThreshold> busy_thresholds{};
};
/// Returns true if NotePersistence would change the record of the server.
bool changes_record(const ClusterMap& map, const NotePersistence::Server& server);

/// Makes a pool agree with the marks of its foreign servers (JoinRefusal::foreign): see adoption.h.
struct AdoptServers {
  PoolSerial pool{};
  std::vector<BackendSerial> backends;  ///< ascending; refused unless these are the foreign servers
};

// ---- Drills.

/// Takes the lease of a new drill, unless another drill runs. Applied::id is the drill's number.
struct BeginDrill {
  Nonce nonce;                ///< a repetition with the same nonce gets the same drill
  uint64_t least_number = 0;  ///< raises the number, which otherwise counts 1, 2, 3
  uint32_t ttl_ms = 0;
  std::string what;
};
/// Takes the lease of a fault within the running drill. EndLease ends the fault.
struct BeginFault {
  Nonce nonce;
  uint64_t drill = 0;
  uint32_t ttl_ms = 0;
  std::string what;
};
/// Ends the running drill with its faults.
struct EndDrill {
  uint64_t drill = 0;
  std::string ending;  ///< such as "stopped by ops@host"
};

// ---- Scripts that keep servers busy.

struct NoteBusyScripts {  ///< replaces the record with this id; without patterns, deletes it
  BusyScripts record;
};
struct AllowScript {
  std::string pool;
  std::string name;
};

// ---- Migrations (migration.h).

/// Adds the new backends off the ring, and begins to copy the keys that `ring` gives to others.
struct BeginMigration {
  PoolSerial pool{};
  MigrationRing from;  ///< refused unless this is the pool's ring
  MigrationRing ring;
  std::vector<BackendSpec> added{};
  uint32_t max_pause_ms = kDefaultMaxPauseMs;
  OrphanPolicy orphans = OrphanPolicy::kRefuse;
  bool skips_saves = false;
  bool is_forced = false;
  bool has_one_database = false;
};
/// A runner takes a migration over, begins an attempt, pauses, resumes, cuts over, or gives the
/// migration up for another runner. Applied::epoch is the migration's new epoch.
struct SetMigrationState {
  PoolSerial pool{};
  uint64_t epoch = 0;  ///< refused unless this is Migration::epoch
  MigrationState state{};
  SessionId runner{};
  bool has_copies = false;
  /// For the cutover: the sources and targets. It is refused if one of their shards has changed.
  std::vector<MigrationServer> servers{};
  /// After the cutover: the targets that may lack migrated keys. Each gets one Loss.
  std::vector<std::string> lost_nodes{};
};
struct UpdateMigration {  ///< sets `skips_saves`, or the limit of the pause, or else the progress
  PoolSerial pool{};
  uint64_t id = 0;
  uint32_t max_pause_ms = 0;
  MigrationProgress progress{};
  bool skips_saves = false;
};
struct CancelMigration {
  PoolSerial pool{};
  uint64_t id = 0;
  bool force = false;  ///< ends the migration in any state, and deletes nothing
  std::string reason{};
};
struct EndMigration {
  PoolSerial pool{};
  uint64_t epoch = 0;  ///< refused unless this is Migration::epoch
  MigrationProgress progress{};
};
struct NoteOrphans {  ///< a count of 0 says that no server has orphaned keys
  PoolSerial pool{};
  uint64_t since = 0;  ///< refused unless this is Orphans::since; 0 asks for a count
  uint64_t count = 0;
};

// ---- Key policies (key_policies.h).

/// Changes the key policies of a pool by one stage, and begins their rollout.
struct SetPolicies {
  PoolSerial pool{};
  KeyPolicies from;  ///< refused unless these are the pool's policies
  KeyPolicies policies;
  bool force = false;  ///< also if some proxies lack a key, or the values were not rewritten
};
struct NotePolicies {  ///< sets Session::policies_epoch and Session::keys
  SessionId session{};
  uint64_t epoch = 0;
  std::vector<PoolKeys> keys{};
};
struct AdvanceRollout {
  PoolSerial pool{};
  uint64_t epoch = 0;  ///< refused unless this is Rollout::epoch
  RolloutState state{};
  bool force = false;     ///< also if some proxies are neither known to have the change, nor fenced
  std::string problem{};  ///< Rollout::problem
};

// ---- Saves (changes/saves.h).

/// Asks servers to put what they have now into their files. Applied::id is the request's number.
struct RequestSave {
  PoolSerial pool{};
  std::vector<BackendSerial> servers{};
  BackendSerial replaced{};                   ///< sets Saves::awaited of this backend, unless 0
  Persistence least = Persistence::kUnknown;  ///< a server that persists less cannot finish
  bool skips = false;  ///< an operator does without all pending saves of these servers
};
struct NoteSave {  ///< the server has finished the request, unless there is a problem
  BackendSerial backend{};
  uint64_t request = 0;
  std::string problem{};
};

// ---- Byzantine pools.

/// Sets Pool::gc_watermarks of slots that their owner has rewritten, and raises their
/// configuration.
struct RaiseGcWatermarks {
  struct Slot {
    uint16_t slot = 0;
    base::Version watermark;  ///< must be of the slot's current configuration
  };
  PoolSerial pool{};
  std::vector<Slot> slots;  ///< ascending; at most kMaxSlotsInMove
};
struct NoteEvidence {  ///< sets Backend::evidence, unless the backend has some
  BackendSerial backend{};
  uint32_t evidence_cleared = 0;  ///< refused unless this is Backend::evidence_cleared
  FaultEvidence evidence;
};
struct DrainFaultyBackend {  ///< like DrainBackend, but only if changes/faulty_servers.h allows it
  BackendSerial backend{};
};

/// The order of the alternatives is part of the encoding: add new alternatives at the end.
using ChangeVariant = std::variant<
    FoundCluster, AddMember, DescribeMember, RemoveMember, OpenSession, EndSession, DefinePool,
    RemovePool, AddBackend, EjectBackend, ReadyBackend, DrainBackend, RemoveBackend, NoteIdentity,
    AdmitBackend, SetSlotOwner, RaiseSlotConfiguration, TakeLease, RenewLease, EndLease, Recover,
    BeginMove, EndMove, DismissBackend, ThawSlots, RaiseVersion, NoteRelease, SetShard, RemoveShard,
    NoteLoss, NoteJoinRefusal, BeginDrill, BeginFault, EndDrill, AdoptServers, NotePools,
    NoteBusyScripts, AllowScript, ExcludeOwners, BeginMigration, SetMigrationState, UpdateMigration,
    CancelMigration, EndMigration, NoteOrphans, ReleasePool, SetPolicies, NotePolicies,
    AdvanceRollout, RaiseGcWatermarks, NoteEvidence, DrainFaultyBackend, NoteUnmarked,
    AcknowledgeLosses, RequestSave, NoteSave, NoteSuperseded, NoteOwnWrites, NotePersistence,
    ReadmitBackend, VoteForAddresses, SetDistantVoters, HandOverSlots>;

/// One change of the map. Its special members are compiled once: those of so large a variant cost a
/// tenth of a library's compile time.
struct Change : ChangeVariant {
  using ChangeVariant::ChangeVariant;
  Change();
  Change(const Change&);
  Change(Change&&) noexcept;
  Change& operator=(const Change&);
  Change& operator=(Change&&) noexcept;
  ~Change();
};

/// Returns the member's name, or its number if the map has no name yet.
std::string name_of(const ClusterMap& map, MemberId id);

/// Returns the oldest cluster version under which a cluster may make the change.
ClusterVersion version_needed_by(const Change& change);

enum class RefusalKind : uint8_t {
  kNotFound,        ///< the change names something that does not exist
  kConflict,        ///< the map is not in the expected state, or the name is taken
  kInvalid,         ///< an invalid value
  kFloor,           ///< too few backends would remain up
  kZone,            ///< the last backend of a zone would be ejected automatically
  kLimit,           ///< a size limit of the map is reached
  kClusterVersion,  ///< the change needs a newer cluster version than the map has
};

/// The reason for refusing a change. A refused change has no effect.
struct Refusal {
  RefusalKind kind{};
  std::string text;  ///< a sentence for the operator
};

struct Applied {
  uint64_t id = 0;     ///< the member, session, pool, backend or lease that was created or named
  uint64_t epoch = 0;  ///< the epoch of the affected pool, or 0
};

std::optional<Refusal> validate(const ClusterMap& map, const Change& change);
/// Returns the refusal of validate(), or else a reason not to propose the change now. Only a
/// proposer may call this: program versions may differ in their refusals, but never in apply().
std::optional<Refusal> refusal_for(const ClusterMap& map, const Change& change);

/// Applies the committed change at `index`, or refuses it; map.index moves either way.
/// REQUIRES: index > map.index.
base::Result<Applied, Refusal> apply(ClusterMap& map, Index index, const Change& change);
/// Updates the members' roles and addresses from a committed Raft configuration.
void apply(ClusterMap& map, Index index, const raft::Configuration& configuration);

/// Returns one line for logs, such as `eject backend 3 (cache/a)`.
std::string describe(const ClusterMap& map, const Change& change);

}  // namespace quorate::cluster
