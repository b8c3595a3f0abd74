// The steps of each change: checking that the change is allowed, carrying it out, and for some
// changes, advising against it. Only cluster_change.cpp calls the steps, and always check() first.
// Before that, it has made sure that the map has the change's `pool`, `backend`, `session` or
// `lease`.
//
// member_changes.cpp: members, sessions, leases, recovery. pool_changes.cpp: pools and new
// backends. backend_changes.cpp: the states of backends. admission_changes.cpp: their admission.
// slot_changes.cpp: slot owners and configurations. slot_moves.cpp: slot replicas.
// shard_changes.cpp: shards. loss_changes.cpp: what failovers lost. adoption.cpp: foreign servers.
// migration_changes.cpp: migrations. release_changes.cpp: the release of a pool.
// pool_validation.cpp: the validation of settings. faulty_servers.cpp: evidence and its effect.
// address_changes.cpp: the IP addresses of DNS names.
#pragma once

#include <optional>
#include <string>
#include <type_traits>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster::steps {

using Verdict = std::optional<Refusal>;

template <class Kind, class... Kinds>
concept OneOf = (std::is_same_v<Kind, Kinds> || ...);

inline Verdict refuse(RefusalKind kind, std::string text) { return Refusal{kind, std::move(text)}; }
inline Verdict no_such(const char* what) {
  return refuse(RefusalKind::kNotFound, std::string("there is no such ") + what);
}
inline Verdict out_of_configurations() {
  return refuse(RefusalKind::kLimit, "a slot has run out of configuration numbers");
}

/// Declares the two steps that each kind of change has.
#define DECLARE_STEPS(Kind)                                 \
  Verdict check(const ClusterMap& map, const Kind& change); \
  Applied carry_out(ClusterMap& map, const Kind& change)

DECLARE_STEPS(FoundCluster);
DECLARE_STEPS(AddMember);
DECLARE_STEPS(DescribeMember);
DECLARE_STEPS(RemoveMember);
DECLARE_STEPS(OpenSession);
DECLARE_STEPS(EndSession);
DECLARE_STEPS(DefinePool);
DECLARE_STEPS(RemovePool);
DECLARE_STEPS(ReleasePool);
DECLARE_STEPS(AddBackend);
DECLARE_STEPS(EjectBackend);
DECLARE_STEPS(ReadyBackend);
DECLARE_STEPS(DrainBackend);
DECLARE_STEPS(RemoveBackend);
DECLARE_STEPS(NoteIdentity);
DECLARE_STEPS(VoteForAddresses);
DECLARE_STEPS(AdmitBackend);
DECLARE_STEPS(ReadmitBackend);
DECLARE_STEPS(NotePersistence);
DECLARE_STEPS(DismissBackend);
DECLARE_STEPS(SetSlotOwner);
DECLARE_STEPS(ExcludeOwners);
DECLARE_STEPS(SetDistantVoters);
DECLARE_STEPS(HandOverSlots);
DECLARE_STEPS(RaiseSlotConfiguration);
DECLARE_STEPS(TakeLease);
DECLARE_STEPS(RenewLease);
DECLARE_STEPS(EndLease);
DECLARE_STEPS(Recover);
DECLARE_STEPS(NoteSuperseded);
DECLARE_STEPS(BeginMove);
DECLARE_STEPS(EndMove);
DECLARE_STEPS(ThawSlots);
DECLARE_STEPS(RaiseVersion);
DECLARE_STEPS(NoteRelease);
DECLARE_STEPS(NotePools);
DECLARE_STEPS(SetShard);
DECLARE_STEPS(RemoveShard);
DECLARE_STEPS(NoteLoss);
DECLARE_STEPS(NoteOwnWrites);
DECLARE_STEPS(AcknowledgeLosses);
DECLARE_STEPS(NoteJoinRefusal);
DECLARE_STEPS(NoteUnmarked);
DECLARE_STEPS(AdoptServers);
DECLARE_STEPS(NoteBusyScripts);
DECLARE_STEPS(AllowScript);
DECLARE_STEPS(BeginDrill);
DECLARE_STEPS(BeginFault);
DECLARE_STEPS(EndDrill);
DECLARE_STEPS(BeginMigration);
DECLARE_STEPS(SetMigrationState);
DECLARE_STEPS(UpdateMigration);
DECLARE_STEPS(CancelMigration);
DECLARE_STEPS(EndMigration);
DECLARE_STEPS(NoteOrphans);
DECLARE_STEPS(SetPolicies);
DECLARE_STEPS(NotePolicies);
DECLARE_STEPS(AdvanceRollout);
DECLARE_STEPS(RequestSave);
DECLARE_STEPS(NoteSave);
DECLARE_STEPS(RaiseGcWatermarks);
DECLARE_STEPS(NoteEvidence);
DECLARE_STEPS(DrainFaultyBackend);

#undef DECLARE_STEPS

/// Refuses a change of the servers or the settings of a pool that was released.
Verdict check_not_released(const ClusterMap& map, const Change& change);

/// Returns a refusal to an allowed change, or nullopt. Called only before proposing the change.
Verdict advise(const ClusterMap& map, const DefinePool& change);
Verdict advise(const ClusterMap& map, const AddBackend& change);
Verdict advise(const ClusterMap& map, const EjectBackend& change);
Verdict advise(const ClusterMap& map, const BeginMigration& change);

// ---- Slots (slot_changes.cpp).

/// Creates all slots of a new pool, each with its first candidate as owner and its target members.
void lay_out_slots(const ClusterMap& map, Pool& pool);
/// Removes a backend that has lost its data from all slots. Its places stay reserved, because the
/// backend may return with its persisted data.
void empty_places_of(Pool& pool, BackendSerial backend);
/// Marks the places reserved for `former` as incomplete, because that backend has evicted keys.
void note_gaps(Pool& pool, BackendSerial former);
/// Cancels the reserved places of a backend that was emptied or given up.
void forget_former(Pool& pool, BackendSerial backend);
/// Returns true if the backend is a member of a slot or has a reserved place.
bool has_places(const Pool& pool, BackendSerial backend);
/// Returns true if the backend has a reserved place in a slot that has lost its majority.
bool may_have_the_rest(const Pool& pool, BackendSerial backend);
/// Returns the number of slots that have the backend as an old or a new member.
uint32_t slots_with(const Pool& pool, BackendSerial backend);
/// Returns true if the runs differ only in their slot range.
bool is_one_run(const SlotRun& one, const SlotRun& other);
/// Returns one run for each slot.
std::vector<SlotRun> apart(const std::vector<SlotRun>& runs);
/// Returns `runs` with equal neighbours merged.
std::vector<SlotRun> joined(const std::vector<SlotRun>& runs);
void assign_missing_owners(const ClusterMap& map, Pool& pool);
/// Assigns each slot without a live owner to its first candidate, in all pools.
void assign_missing_owners(ClusterMap& map);
/// Ends all sessions. The next ones get numbers from `least` on.
void renew_sessions(ClusterMap& map, uint32_t least);
/// Reassigns every slot to its first candidate. Called when a coordinator joins.
void spread_owners(ClusterMap& map);
void spread_owners(const ClusterMap& map, Pool& pool);
/// Returns the pool's slots after those of `session` have gone to their first candidates.
std::vector<SlotRun> after_handover(const ClusterMap& map, const Pool& pool, SessionId session);
void raise_configurations(Pool& pool, uint16_t first, uint16_t count, uint32_t by);
/// Refuses unless the pool has slots.
Verdict check_has_slots(const Pool& pool);
/// Refuses if raising the configurations would overflow.
Verdict check_raise(const Pool& pool, uint16_t first, uint16_t count, uint32_t by);

/// Sets Pool::is_plain_text from the members' files, if any has the pool (pool_access.cpp).
void note_plain_text(const ClusterMap& map, Pool& pool);

/// Returns the lease that was taken with `nonce`, or nullptr (member_changes.cpp).
const Lease* lease_with(const ClusterMap& map, const Nonce& nonce);

// ---- Pools (pool_changes.cpp).

/// Adds a backend under a new serial, and deletes a removed backend of the same name.
BackendSerial add_backend(ClusterMap& map, PoolSerial pool, const BackendSpec& spec,
                          BackendState state);
/// Brings a pool's shards and spares in line with its backends, and gives the pool a new epoch if
/// its view differs from `before`. Returns the pool's epoch.
uint64_t settle_ring(ClusterMap& map, PoolSerial serial, const PoolView& before);

/// Applies `edit` to a pool or its backends, then settles the ring. Returns the pool's epoch.
template <class Edit>
uint64_t change_ring(ClusterMap& map, PoolSerial serial, Edit edit) {
  const PoolView before = view_of(map, map.pools.at(serial));
  edit();
  return settle_ring(map, serial, before);
}

// ---- Backends (backend_changes.cpp, spares.cpp).

/// Returns the settings of the backend's pool.
const PoolSpec& spec_of(const ClusterMap& map, const Backend& backend);
/// Returns a refusal with the text "POOL/BACKEND why".
Verdict conflict(const ClusterMap& map, const Backend& backend, const std::string& why);
/// Releases stand-ins that are no longer needed or usable, then assigns spares to vacant places.
void assign_spares(ClusterMap& map, PoolSerial pool);

// ---- Settings (pool_validation.cpp).

/// Returns an error text if the spec is invalid.
std::optional<std::string> problem_with(const PoolSpec& spec);
/// Returns an error text if `placement` cannot place the backends.
std::optional<std::string> problem_with(const ring::PlacementSpec& placement,
                                        const std::vector<BackendSpec>& backends);
/// Returns an error text if the pool's spec cannot place its backends.
std::optional<std::string> placement_problem(const ClusterMap& map, const Pool& pool);
/// Returns the specs of the pool's backends, except for removed backends.
std::vector<BackendSpec> specs_of_backends(const ClusterMap& map, PoolSerial pool);

// ---- Shards (shard_changes.cpp).

/// Returns an error text if the shard breaks an invariant.
std::optional<std::string> problem_with(const ClusterMap& map, const Pool& pool,
                                        const Shard& shard);
/// Returns true if a pool with these settings has shards.
bool needs_shards(const PoolSpec& spec, const std::vector<BackendSpec>& backends);
/// Returns an error text if a pool with shards cannot have these settings.
std::optional<std::string> shards_problem(const PoolSpec& spec,
                                          const std::vector<BackendSpec>& backends);
/// Creates the shards that new backends name, with the oldest of them as the primary. Forgets
/// removed replicas, and shards whose primary is removed.
void settle_shards(const ClusterMap& map, Pool& pool);
/// Brings Shard::min_copies and Shard::eligible up to date.
void settle_copies(const ClusterMap& map, Pool& pool);
/// Begins to fence the proxies that do not know the pool as it is now. Does nothing unless the pool
/// has Redis shards with replicas.
void raise_fences(Pool& pool);
void raise_views(Pool& pool, uint32_t by);
/// Lets other shards release the servers of a shard that goes, as far as their lists have room.
void pass_on_managed(Pool& pool, const std::string& name);

// ---- The consistency of a pool with shards (mode_changes.cpp).

/// Refuses a PoolSpec::is_becoming_none that `pool` cannot get. `pool` is nullptr if it is new.
Verdict check_becoming_none(const Pool* pool, const PoolSpec& spec);
/// Refuses another consistency while a shard is not healthy, and a direct step to kNone.
Verdict advise_on_consistency(const ClusterMap& map, const Pool& pool, const PoolSpec& spec);
/// Gives a pool that is becoming kNone that consistency, once nothing is in the way.
void settle_consistency(const ClusterMap& map, Pool& pool);

// ---- Migrations (migration_changes.cpp).

/// Returns an error text if the pool's migration breaks an invariant.
std::optional<std::string> migration_problem(const ClusterMap& map, const Pool& pool);
/// Refuses a change of the ring or the consistency of a pool whose keys are migrating.
Verdict check_no_migration(const ClusterMap& map, const Change& change);
/// Ends the pauses of a runner that is gone, and frees its migrations for other runners.
void release_migrations(ClusterMap& map, SessionId runner);
/// Ends a migration after a forced recovery, and deletes nothing: the lost majority may have cut
/// over, and then the copies are the only ones.
void abandon_migration(ClusterMap& map, Pool& pool);

// ---- Key policies (policy_changes.cpp).

/// Returns an error text if the policies are invalid.
std::optional<std::string> problem_with(const KeyPolicies& policies);
/// Refuses a new rule of `spec` that takes encrypted keys to a pool that does not encrypt them.
Verdict advise_on_rules(const ClusterMap& map, const Pool& pool, const PoolSpec& spec);
/// Rolls the policies out again after a forced recovery: the lost majority may have changed them,
/// and raised the fence at the servers. REQUIRES: the pool has a new epoch.
void restart_rollout(Pool& pool);

// ---- Losses (loss_changes.cpp).

/// Appends `loss` to the pool's records, and gives it its number.
void add_loss(Pool& pool, Loss loss);
/// Appends a Loss to the pool if `next` has another primary than `before`, and not by plan.
void record_loss(const ClusterMap& map, Pool& pool, const Shard& before, const Shard& next);
void record_outside_writes(const ClusterMap& map, Pool& pool, const SetShard& change);

// ---- Proofs that a restart has lost nothing (restart_proof.cpp).

/// Gives the record that record_loss() has just added its RestartProof, if it can have one.
void begin_proof(const ClusterMap& map, Pool& pool, const Shard& before);
/// Notes that some proxy can no longer be asked what it has written.
void forget_writer(ClusterMap& map);

// ---- Forced recovery (recovery_changes.cpp).

/// Voids what the map says about the pool's copies. REQUIRES: the map has the new generation, and
/// the views are about to be raised by `raise`.
void begin_recovery(const ClusterMap& map, Pool& pool, uint32_t raise);
/// Appends a Loss if `next` begins the first primary term, unless its data is provably complete.
/// REQUIRES: before.is_recovering().
void end_recovery(const ClusterMap& map, Pool& pool, const Shard& before, Shard& next);
Verdict check_not_superseded(const ClusterMap& map);

// ---- Text.

inline bool fits(const std::string& text) { return text.size() <= kMaxNameBytes; }
inline bool is_name(const std::string& text) { return !text.empty() && fits(text); }

}  // namespace quorate::cluster::steps
