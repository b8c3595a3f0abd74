// The program `shards_mutations` plants each fault of Redis shards, and shows the first simulated
// world that catches it. See tests/simulation/kit/planted_faults.h for the options.
//
// The worlds up to that one must pass without the fault. --quick checks only the last of them.
#include <string>

#include "tests/mutations/shards/faults.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  const std::string mix(fault.mix);
  const std::string command = options.folder + "shards_simulation_mutant --allow-zero --mix " + mix;
  const kit::Run planted =
      kit::run(command + " --seeds " + std::to_string(options.seeds), fault.number);
  const std::string seed = first_with(planted, " SEED=");
  if (!planted.has_failed() || seed.empty()) return {};
  const std::string worlds = (options.is_quick ? " --seed " : " --seeds ") + seed;
  if (!kit::run(command + worlds, kit::kNoFault).passed) return {};
  return {mix + " " + describe_simulation(planted)};
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults(
      {{kShardFaults.begin(), kShardFaults.end()}, 50'000, nullptr, with_fault}, argc, argv);
}
