// The program `near_cache_mutations` plants each fault of the near cache. See
// tests/simulation/kit/planted_faults.h for the options.
#include <array>

#include "proxy/redis/near_cache/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using enum redis::NearMutation;

constexpr auto kFaults = std::to_array<kit::Fault>({
    {kNoWriteCounters, "no-write-counters", "only the server's invalidation ends an entry"},
    {kCountWhenSent, "count-when-sent", "a write counts when it is sent"},
    {kNoteCounterLate, "note-counter-late", "a fill notes the counter when its reply arrives"},
    {kLinkWithoutTracking, "link-without-tracking", "fills use a link without tracking"},
    {kIncompleteEntryStays, "incomplete-entry-stays", "an invalidation ignores incomplete entries"},
    {kHitBehindOwnWrite, "hit-behind-own-write", "a hit overtakes its client's write"},
    {kIgnoreInvalidations, "ignore-invalidations", "invalidations of keys are ignored"},
    {kEntriesOutliveLink, "entries-outlive-link", "entries outlive the tracking link"},
    {kHitAfterWatch, "hit-after-watch", "a client gets hits after WATCH"},
    {kNullDropsNothing, "null-drops-nothing", "the invalidation after a flush drops nothing"},
    {kIgnoreTtl, "ignore-ttl", "PTTL is ignored"},
    {kTrustFrozenServer, "trust-frozen-server", "hits go on while the tracking link is silent"},
    {kExecCountsNothing, "exec-counts-nothing", "the writes of a transaction are not counted"},
    {kScriptCountsNothing, "script-counts-nothing", "a script is not counted"},
    {kUnknownCountsNothing, "unknown-counts-nothing", "a write without a reply is not counted"},
    {kFormerOwnerStays, "former-owner-stays", "the entries of a key's former server stay"},
    {kHitWithoutRight, "hit-without-right", "a user gets hits without the right to read"},
    {kIgnoreUpgrade, "ignore-upgrade", "a client that an upgrade has moved gets old entries"},
    {kSwapCountsNothing, "swap-counts-nothing", "SWAPDB is not counted"},
    {kIgnoreOtherWorkers, "ignore-other-workers", "a worker fills while another lacks the list"},
    {kOldWritesCountNothing, "old-writes-count-nothing",
     "the writes that are older than the list are not counted"},
});
static_assert(kFaults.size() + 1 == static_cast<size_t>(kEnd) - static_cast<size_t>(kNone));

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  return kit::search_worlds(options.folder + "near_cache_simulation_mutant --allow-zero", options,
                            fault);
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults({{kFaults.begin(), kFaults.end()}, 5000, {}, with_fault}, argc,
                                    argv);
}
