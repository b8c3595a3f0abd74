// The program `control_mutations` plants each fault of the decisions to empty, overwrite or fence a
// server. See tests/simulation/kit/planted_faults.h for the options.
#include <array>
#include <string>
#include <string_view>

#include "proxy/control/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using enum control::ControlMutation;

/// Marks a fault for unit/proxy/control/server_safety_test.cpp. The simulation must catch the
/// others.
constexpr std::string_view kUnit = "unit";

constexpr auto kFaults = std::to_array<kit::Fault>({
    {kEmptyOnlyCopy, "empty_only_copy", "stored data is deleted without a look at the others"},
    {kTrustOldCheck, "trust_old_check", "a check from before a restart shows a replica intact"},
    {kEmptyIntactReplica, "empty_intact_replica", "a replica with the right marker is emptied"},
    {kAdmitWithoutEmptying, "admit_without_emptying", "a restarted server keeps its old data"},
    {kEmptyRecoveredReplica, "empty_recovered_replica", "the data of a recovery is deleted"},
    {kAdmitWithoutLeading, "admit_without_leading", "a voter that does not lead admits servers"},
    {kIgnoreRunId, "ignore_run_id", "the new run_id of an admitted server is not noted"},
    {kAdmitAnyProcess, "admit_any_process", "a task acts at another process", kUnit},
    {kEmptyForeignServer, "empty_foreign_server", "the mark of another backend is ignored"},
    {kIgnoreDuplicate, "ignore_duplicate", "a server is admitted for two backends", kUnit},
    {kEmptyUnmarkedDuplicate, "empty_unmarked_duplicate", "the lower backend takes stored data"},
    {kKeepEvictingReplica, "keep_evicting_replica", "a server that evicts keys stays admitted"},
    {kEmptySyncedReplica, "empty_synced_replica", "a server with a synced log is emptied"},
    {kReadmitWithoutLog, "readmit_without_log", "a server that has loaded a snapshot is trusted"},
    {kEmptyBeforeDismissal, "empty_before_dismissal", "a recovery names a server that is emptied"},
    {kRewriteLostMarker, "rewrite_lost_marker", "a flushed server gets its old marker", kUnit},
    {kFenceBeforeAdoption, "fence_before_adoption", "the runner does not wait for the sessions"},
    {kRestoreBeforeAdoption, "restore_before_adoption", "a new fence is restored too early"},
    {kCompleteDespiteProblem, "complete_despite_problem", "a server without the fence is ignored"},
    {kReuseOldResults, "reuse_old_results", "the fences of the last rollout count for this one"},
    {kSkipEjectedServer, "skip_ejected_server", "an ejected server is not fenced"},
    {kTrustFaultyServer, "trust_faulty_server", "each server of a byzantine pool is believed"},
    {kSkipLeaseWait, "skip_lease_wait", "a rollout ends before the leases of memcached do"},
    {kSkipFenceRefresh, "skip_fence_refresh", "a lost fence is not written again"},
    {kRepairWithoutCommit, "repair_without_commit", "a deposed leader sets a fence back"},
    {kRepairWithOldMap, "repair_with_old_map", "a repair does not wait for its commit's map"},
    {kDeleteClaimedMark, "delete_claimed_mark", "the true mark of a cluster is deleted", kUnit},
    {kRepairNewerGeneration, "repair_newer_generation", "an old generation repairs keys", kUnit},
    {kFlushForeignCache, "flush_foreign_cache", "a foreign memcached is flushed", kUnit},
    {kReadBackNewPrimary, "read_back_new_primary", "a read-back reads other data", kUnit},
    {kOverwriteNewerLibrary, "overwrite_newer_library", "a client's new library is lost", kUnit},
    {kOverwriteNewerReplica, "overwrite_newer_replica", "a release deletes newer data", kUnit},
    {kOverwriteAfterRestart, "overwrite_after_restart", "a restarted primary replaces data", kUnit},
    {kOverwriteUnmarked, "overwrite_unmarked", "data of no cluster is replaced", kUnit},
    {kOverwriteOtherStream, "overwrite_other_stream", "another primary's data is lost", kUnit},
    {kLinkToRefusedPrimary, "link_to_refused_primary", "a replica copies a refused server", kUnit},
    {kReleaseForeignServer, "release_foreign_server", "a release changes a foreign server", kUnit},
    {kReleaseLoadingServer, "release_loading_server", "a server that loads seems empty", kUnit},
    {kReleaseUnknownState, "release_unknown_state", "a refused poll counts as complete", kUnit},
    {kReleaseInFailover, "release_in_failover", "roles are set during a FAILOVER", kUnit},
    {kReleaseFormerPrimary, "release_former_primary", "a replica is taken for the primary", kUnit},
    {kReleaseDespiteProblem, "release_despite_problem", "a failed check is ignored", kUnit},
    {kFinishDespiteProblem, "finish_despite_problem", "a half-done release is over", kUnit},
    {kReleaseEncodedValues, "release_encoded_values", "clients get encoded values", kUnit},
    {kReleaseUnsettledShard, "release_unsettled_shard", "a shard is released out of sync", kUnit},
    {kReleaseOtherDatabase, "release_other_database", "another pool loses its own keys", kUnit},
    {kSweepWithoutOwners, "sweep_without_owners", "keys without an owner are swept", kUnit},
    {kSweepInMigration, "sweep_in_migration", "the copies of a migration are swept", kUnit},
    {kSweepWithoutLeader, "sweep_without_leader", "an outdated ring decides", kUnit},
    {kSweepUnidentified, "sweep_unidentified", "a server without an identity is swept", kUnit},
    {kSweepAlias, "sweep_alias", "a server with two addresses is swept", kUnit},
    {kIgnoreUnservedPool, "ignore_unserved_pool", "an unknown pool may share the server", kUnit},
    {kIgnoreSilentServer, "ignore_silent_server", "a silent server may be the same one", kUnit},
    {kSweepMarkedServer, "sweep_marked_server", "a server with a foreign mark is swept", kUnit},
    {kSweepSwappedServer, "sweep_swapped_server", "a server with others' keys is swept", kUnit},
    {kSweepKnownAlias, "sweep_known_alias", "the run_id of another backend is ignored", kUnit},
    {kSweepSharedServer, "sweep_shared_server", "the keys of another pool are swept", kUnit},
    {kSweepUnservedPool, "sweep_unserved_pool", "another proxy's pool is swept", kUnit},
    {kSweepEmptyRing, "sweep_empty_ring", "all keys are orphans of an empty ring", kUnit},
    {kSweepOtherDatabase, "sweep_other_database", "another backend's database is swept", kUnit},
    {kSweepOwnKeys, "sweep_own_keys", "the keys of the cluster are swept", kUnit},
    {kSweepReplica, "sweep_replica", "a replica loses the keys of its shard", kUnit},
});
static_assert(kFaults.size() + 1 == static_cast<size_t>(kEnd) - static_cast<size_t>(kNone));

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  if (fault.mix != kUnit)
    return search_worlds(options.folder + "control_simulation_mutant --allow-zero", options, fault);
  const std::string tests = options.folder + "control_unit_tests_mutant";
  const kit::Run planted = kit::run(tests, fault.number);
  if (!planted.has_failed() || !kit::run(tests, kit::kNoFault).passed) return {};
  return {"unit test: " + kit::first_with(planted, "TEST CASE:  ")};
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults({{kFaults.begin(), kFaults.end()}, 10'000, nullptr, with_fault},
                                    argc, argv);
}
