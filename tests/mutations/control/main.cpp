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
    {kAdmitAnyProcess, "admit_any_process", "a task acts at a process that it was not meant for"},
    {kEmptyForeignServer, "empty_foreign_server", "the mark of another backend is ignored"},
    {kIgnoreDuplicate, "ignore_duplicate", "a server is admitted for two backends"},
    {kEmptyUnmarkedDuplicate, "empty_unmarked_duplicate", "the lower backend takes stored data"},
    {kKeepEvictingReplica, "keep_evicting_replica", "a server that evicts keys stays admitted"},
    {kFenceBeforeAdoption, "fence_before_adoption", "the runner does not wait for the sessions"},
    {kRestoreBeforeAdoption, "restore_before_adoption", "a new fence is restored too early"},
    {kCompleteDespiteProblem, "complete_despite_problem", "a server without the fence is ignored"},
    {kReuseOldResults, "reuse_old_results", "the fences of the last rollout count for this one"},
    {kSkipEjectedServer, "skip_ejected_server", "an ejected server is not fenced"},
    {kTrustFaultyServer, "trust_faulty_server", "each server of a byzantine pool is believed"},
    {kSkipLeaseWait, "skip_lease_wait", "a rollout ends before the leases of memcached do"},
    {kSkipFenceRenewal, "skip_fence_renewal", "a lost fence is not written again"},
    {kRepairWithoutCommit, "repair_without_commit", "a deposed leader sets a fence back"},
    {kRepairWithOldMap, "repair_with_old_map", "a repair does not wait for its commit's map"},
    {kDeleteClaimedMark, "delete_claimed_mark", "the true mark of a cluster is deleted", kUnit},
    {kRepairNewerGeneration, "repair_newer_generation", "an old generation repairs keys", kUnit},
    {kFlushForeignCache, "flush_foreign_cache", "a foreign memcached is flushed", kUnit},
    {kStopWritesOfNewPrimary, "stop_writes_of_new_primary", "a read-back stops a primary", kUnit},
    {kOverwriteNewerReplica, "overwrite_newer_replica", "a release deletes newer data", kUnit},
    {kReleaseForeignServer, "release_foreign_server", "a release changes a foreign server", kUnit},
    {kSweepAlias, "sweep_alias", "a server with two addresses is swept", kUnit},
    {kSweepSwappedServer, "sweep_swapped_server", "a server with others' keys is swept", kUnit},
    {kOverwriteNewerLibrary, "overwrite_newer_library", "a client's new library is lost", kUnit},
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
