// The program `memcached_mutations` plants each fault of memcached's replicas and migrations. See
// tests/simulation/kit/planted_faults.h for the options.
#include <algorithm>
#include <array>
#include <string>

#include "proxy/memcached/shards/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using memcached::Mutation;

constexpr auto kFaults = std::to_array<kit::Fault>({
    {Mutation::kSkipCheck, "skip-check", "M13: a copy is confirmed without its check"},
    {Mutation::kCopyLivesOn, "copy-lives-on", "M14: an unchecked copy does not die in 3 s"},
    {Mutation::kConfirmByTouch, "confirm-by-touch", "M15: a touch makes any copy permanent"},
    {Mutation::kConfirmBlindly, "confirm-blindly", "a confirmation has no token"},
    {Mutation::kIgnoreTermMark, "ignore-term-mark", "a proxy copies from a former primary"},
    {Mutation::kLeaveUnchecked, "leave-unchecked", "a batch that fails leaves its copies"},
    {Mutation::kUseFirstLifetime, "use-first-lifetime", "a touch during the copy is missed"},
    {Mutation::kSkipDate, "skip-date", "a lifetime above 30 days is not sent as a date"},
    {Mutation::kKeepRecacheToken, "keep-recache-token", "a warmer keeps the right to recache"},
    {Mutation::kDeletesNotSent, "deletes-not-sent", "M16: replicas do not hear of deletes"},
    {Mutation::kForgetOnce, "forget-once", "replicas forget only before the primary's answer"},
    {Mutation::kFlushNotSent, "flush-not-sent", "replicas do not hear of flush_all"},
    {Mutation::kNoReport, "no-report", "a proxy keeps a replica that it cannot reach to itself"},
    {Mutation::kIgnoreSilence, "ignore-silence", "a silent replica is not reported"},
    {Mutation::kNoViewCheck, "no-view-check", "a proxy with an old map does not find that out"},
    {Mutation::kJoinWithoutFlush, "join-without-flush",
     "M17: a server that was away is not flushed"},
    {Mutation::kPromoteWithoutFlush, "promote-without-flush",
     "a server that was not in sync is promoted without a flush"},
    {Mutation::kPromoteWithoutFence, "promote-without-fence",
     "the new primary keeps its term mark"},
    {Mutation::kIgnoreRestart, "ignore-restart", "a new process is taken for the old one"},
    {Mutation::kReplyAtOnce, "reply-at-once", "a reply does not wait for the other owner's delete"},
    {Mutation::kOweNothing, "owe-nothing", "a delete that a target has missed is not sent again"},
    {Mutation::kNoMigrationReport, "no-migration-report", "a missed delete is not reported"},
    {Mutation::kKeepOldItems, "keep-old-items", "a target keeps its old copies"},
    {Mutation::kSkipLeaseWait, "skip-lease-wait", "the runner does not wait for the leases"},
    {Mutation::kCutOverAmidCopies, "cut-over-amid-copies", "the copies go on until the cutover"},
    {Mutation::kIgnoreLateReport, "ignore-late-report", "a report after the cutover is ignored"},
});
static_assert(kFaults.size() + 1 ==
              static_cast<size_t>(Mutation::kEnd) - static_cast<size_t>(Mutation::kNone));

kit::Run simulate(const kit::Options& options, uint64_t seeds, int mutation) {
  const std::string program = options.folder + "memcached_simulation_mutant";
  return kit::run(program + " --allow-zero --seeds " + std::to_string(seeds), mutation);
}

kit::Failures without_fault(const kit::Options& options) {
  const kit::Run simulation =
      simulate(options, std::min<uint64_t>(options.seeds, 1000), kit::kNoFault);
  if (simulation.passed) return {};
  return {describe_simulation(simulation)};
}

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  const kit::Run simulation = simulate(options, options.seeds, fault.number);
  if (!simulation.has_failed()) return {};
  return {describe_simulation(simulation)};
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults(
      {{kFaults.begin(), kFaults.end()}, 50'000, without_fault, with_fault}, argc, argv);
}
