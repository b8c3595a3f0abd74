// The program `settlement_mutations` plants each fault of the relay's settlement. See
// tests/simulation/kit/planted_faults.h for the options.
#include <array>

#include "proxy/relay/shards/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using enum relay::SettlementMutation;

constexpr auto kFaults = std::to_array<kit::Fault>({
    {kNoFirstMarker, "no-first-marker", "no marker precedes the writes on a main link"},
    {kNoMarkerOnLentLink, "no-marker-on-lent-link", "no marker precedes the writes on a lent link"},
    {kRefusedMarkerCounts, "refused-marker-counts", "a marker that got -BUSY counts as sent"},
    {kReleaseFirstReply, "release-first-reply", "the held reply of the first attempt is released"},
    {kResendAnswered, "resend-answered", "a command that is applied and answered is sent again"},
    {kNewCommandOvertakes, "new-command-overtakes", "a new command overtakes a resent one"},
    {kHeldCommandOvertakes, "held-command-overtakes", "an unsent command overtakes a resent one"},
    {kResendLoopingScript, "resend-looping-script", "a looping script is sent again"},
});
static_assert(kFaults.size() + 1 == static_cast<size_t>(kEnd) - static_cast<size_t>(kNone));

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  return kit::search_worlds(options.folder + "settlement_simulation_mutant --allow-zero", options,
                            fault);
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults({{kFaults.begin(), kFaults.end()}, 5000, {}, with_fault}, argc,
                                    argv);
}
