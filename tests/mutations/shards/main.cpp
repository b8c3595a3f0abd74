// The program `shards_mutations` plants each fault of Redis shards, and shows the first simulated
// world that catches it. See tests/simulation/kit/planted_faults.h for the options.
#include <string>

#include "tests/mutations/shards/faults.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  const std::string mix(fault.mix);
  const std::string command = options.folder + "shards_simulation_mutant --allow-zero --mix " + mix;
  kit::Failures failures = search_worlds(command, options, fault);
  for (std::string& line : failures) line.insert(0, mix + " ");
  return failures;
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults(
      {{kShardFaults.begin(), kShardFaults.end()}, 50'000, nullptr, with_fault}, argc, argv);
}
