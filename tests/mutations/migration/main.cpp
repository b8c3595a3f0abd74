// The program `migration_mutations` plants each fault of migrations, and shows the first simulated
// world that catches it. See tests/simulation/kit/planted_faults.h for the options.
#include <array>
#include <string>

#include "consensus/cluster/migration_mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using enum cluster::MigrationMutation;

constexpr auto kFaults = std::to_array<kit::Fault>({
    {kIgnoreEpoch, "ignore_epoch", "the map takes a change of a former runner"},
    {kIgnoreView, "ignore_view", "the map does not notice that a shard has changed its servers"},
    {kSpareLateProxies, "spare_late_proxies", "late proxies are not killed"},
    {kSpareOldRunners, "spare_old_runners", "an old runner is not killed"},
    {kHandshakeIgnoresFence, "handshake_ignores_fence", "a new connection ignores the fence"},
    {kKillBeforeFence, "kill_before_fence", "late proxies are killed before the fence is written"},
    {kLastRoundBeforeFence, "last_round_before_fence", "the last round runs before the fence"},
    {kKeepOldCopies, "keep_old_copies", "the targets are not emptied first"},
    {kFeedAfterScan, "feed_after_scan", "the feed starts after the scan"},
    {kForgetReplicas, "forget_replicas", "the cutover does not wait for the replicas"},
    {kCleanAfterRestart, "clean_after_restart", "the cleanup goes on after a target has restarted"},
    {kEndWithoutView, "end_without_view",
     "the cleanup ends though a shard has changed its servers"},
    {kDeleteStayingKeys, "delete_staying_keys", "a key that does not migrate is taken for a copy"},
    {kNoSaveBeforePause, "no_save_before_pause", "the targets do not save before the pause"},
    {kNoSaveBeforeCleanup, "no_save_before_cleanup", "the targets do not save after the cutover"},
    {kSaveOnlyPrimaries, "save_only_primaries", "the replicas of the targets do not save"},
    {kAnyCutoverEpoch, "any_cutover_epoch", "a file from an earlier pause counts as complete"},
    {kHideLoss, "hide_loss", "a target that has lost migrated keys leaves no record"},
});
static_assert(kFaults.size() + 1 == static_cast<size_t>(kEnd) - static_cast<size_t>(kNone));

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  return search_worlds(options.folder + "migration_simulation_mutant --allow-zero", options, fault);
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults(
      {{kFaults.begin(), kFaults.end()}, 100'000, nullptr, with_fault}, argc, argv);
}
