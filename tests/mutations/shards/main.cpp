// The program `shards_mutations` plants each fault of Redis shards, and shows the first simulated
// world that catches it. See tests/simulation/kit/planted_faults.h for the options.
//
// With --search as the first option, bounded model checking must find each fault of bound.h.
#include <algorithm>
#include <string>

#include "tests/mutations/shards/bound.h"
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

/// The search stops at its first violation. That path must pass without the fault.
kit::Failures with_fault_in_search(const kit::Options& options, const kit::Fault& fault) {
  const std::string command = options.folder + "shards_simulation_mutant --search";
  const std::string kinds(
      std::ranges::find(kFaultsInBound, fault.name, &FaultInBound::name)->kinds);
  const kit::Run planted = kit::run(command + " --only " + kinds, fault.number);
  const std::string path = first_with(planted, " REPLAY=");
  if (!planted.has_failed() || path.empty()) return {};
  if (!kit::run(command + " --path " + path, kit::kNoFault).passed) return {};
  const std::string violation = first_with(planted, "violation in ");
  return {path + ", " + (violation.empty() ? "a failed assertion" : violation)};
}

int search_for_faults(int argc, char** argv) {
  kit::Suite suite{.with_fault = with_fault_in_search};
  for (const FaultInBound& one : kFaultsInBound)
    suite.faults.push_back(*std::ranges::find(kShardFaults, one.name, &kit::Fault::name));
  return plant_faults(suite, argc, argv);
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  if (argc > 1 && argv[1] == std::string("--search")) {
    argv[1] = argv[0];
    return search_for_faults(argc - 1, argv + 1);
  }
  return quorate::kit::plant_faults(
      {{kShardFaults.begin(), kShardFaults.end()}, 50'000, nullptr, with_fault}, argc, argv);
}
