// The steps of each change: checking that the change is allowed, carrying it out, and for some
// changes, advising against it. Only cluster_change.cpp calls the steps, and always check() first.
//
// member_changes.cpp: members, sessions, leases, recovery. pool_changes.cpp: pools and backends.
// slot_changes.cpp: slot owners and configurations. slot_moves.cpp: slot members.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster::steps {

using Verdict = std::optional<Refusal>;

inline Verdict refuse(RefusalKind kind, std::string text) { return Refusal{kind, std::move(text)}; }
inline Verdict no_such(const char* what) {
  return refuse(RefusalKind::kNotFound, std::string("there is no such ") + what);
}

Verdict check(const ClusterMap& map, const FoundCluster& change);
Verdict check(const ClusterMap& map, const AddMember& change);
Verdict check(const ClusterMap& map, const DescribeMember& change);
Verdict check(const ClusterMap& map, const RemoveMember& change);
Verdict check(const ClusterMap& map, const OpenSession& change);
Verdict check(const ClusterMap& map, const EndSession& change);
Verdict check(const ClusterMap& map, const DefinePool& change);
Verdict check(const ClusterMap& map, const RemovePool& change);
Verdict check(const ClusterMap& map, const AddBackend& change);
Verdict check(const ClusterMap& map, const EjectBackend& change);
Verdict check(const ClusterMap& map, const ReadyBackend& change);
Verdict check(const ClusterMap& map, const DrainBackend& change);
Verdict check(const ClusterMap& map, const RemoveBackend& change);
Verdict check(const ClusterMap& map, const NoteIdentity& change);
Verdict check(const ClusterMap& map, const AdmitBackend& change);
Verdict check(const ClusterMap& map, const DismissBackend& change);
Verdict check(const ClusterMap& map, const SetSlotOwner& change);
Verdict check(const ClusterMap& map, const RaiseSlotConfiguration& change);
Verdict check(const ClusterMap& map, const TakeLease& change);
Verdict check(const ClusterMap& map, const RenewLease& change);
Verdict check(const ClusterMap& map, const EndLease& change);
Verdict check(const ClusterMap& map, const Recover& change);
Verdict check(const ClusterMap& map, const BeginMove& change);
Verdict check(const ClusterMap& map, const EndMove& change);
Verdict check(const ClusterMap& map, const ThawSlots& change);
Verdict check(const ClusterMap& map, const RaiseRules& change);
Verdict check(const ClusterMap& map, const NoteRelease& change);

/// Returns an objection to an allowed change, or nullopt. Called only before proposing the change.
Verdict advise(const ClusterMap& map, const DefinePool& change);
Verdict advise(const ClusterMap& map, const AddBackend& change);
Verdict advise(const ClusterMap& map, const EjectBackend& change);

Applied carry_out(ClusterMap& map, const FoundCluster& change);
Applied carry_out(ClusterMap& map, const AddMember& change);
Applied carry_out(ClusterMap& map, const DescribeMember& change);
Applied carry_out(ClusterMap& map, const RemoveMember& change);
Applied carry_out(ClusterMap& map, const OpenSession& change);
Applied carry_out(ClusterMap& map, const EndSession& change);
Applied carry_out(ClusterMap& map, const DefinePool& change);
Applied carry_out(ClusterMap& map, const RemovePool& change);
Applied carry_out(ClusterMap& map, const AddBackend& change);
Applied carry_out(ClusterMap& map, const EjectBackend& change);
Applied carry_out(ClusterMap& map, const ReadyBackend& change);
Applied carry_out(ClusterMap& map, const DrainBackend& change);
Applied carry_out(ClusterMap& map, const RemoveBackend& change);
Applied carry_out(ClusterMap& map, const NoteIdentity& change);
Applied carry_out(ClusterMap& map, const AdmitBackend& change);
Applied carry_out(ClusterMap& map, const DismissBackend& change);
Applied carry_out(ClusterMap& map, const SetSlotOwner& change);
Applied carry_out(ClusterMap& map, const RaiseSlotConfiguration& change);
Applied carry_out(ClusterMap& map, const TakeLease& change);
Applied carry_out(ClusterMap& map, const RenewLease& change);
Applied carry_out(ClusterMap& map, const EndLease& change);
Applied carry_out(ClusterMap& map, const Recover& change);
Applied carry_out(ClusterMap& map, const BeginMove& change);
Applied carry_out(ClusterMap& map, const EndMove& change);
Applied carry_out(ClusterMap& map, const ThawSlots& change);
Applied carry_out(ClusterMap& map, const RaiseRules& change);
Applied carry_out(ClusterMap& map, const NoteRelease& change);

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
/// Returns `runs` with equal neighbours merged.
std::vector<SlotRun> joined(const std::vector<SlotRun>& runs);
void assign_missing_owners(const ClusterMap& map, Pool& pool);
/// Assigns each slot without a live owner to its first candidate, in all pools.
void assign_missing_owners(ClusterMap& map);
/// Reassigns every slot to its first candidate. Called when a coordinator joins.
void spread_owners(ClusterMap& map);
void raise_configurations(Pool& pool, uint16_t first, uint16_t count, uint32_t by);
/// Returns true if raising the configurations would overflow.
bool configurations_end(const Pool& pool, uint16_t first, uint16_t count, uint32_t by);

// ---- Pools (pool_changes.cpp).

/// Returns an error text if the rules are invalid.
std::optional<std::string> problem_with(const PoolRules& rules);
/// Returns an error text if the pool's rules cannot place its backends.
std::optional<std::string> placement_problem(const ClusterMap& map, const Pool& pool);

// ---- Text.

inline bool fits(const std::string& text) { return text.size() <= kMaxNameBytes; }
inline bool is_name(const std::string& text) { return !text.empty() && fits(text); }

}  // namespace quorate::cluster::steps
