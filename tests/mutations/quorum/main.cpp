// The program `quorum_mutations` plants each fault of quorum writes. See
// tests/simulation/kit/planted_faults.h for the options.
//
// --quick skips the simulation for a fault that a case has caught. For a fault with a known seed
// (faults.h), it first tries only that world.
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/mutations/quorum/faults.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

std::string simulation_of(const kit::Options& options, std::string_view mix) {
  return options.folder + "quorum_simulation_mutant --allow-zero --mix " + std::string(mix);
}

/// The cases of one kind of pool do not stand in for those of the other.
void run_cases(const kit::Options& options, int mutation, std::string_view mix,
               kit::Failures& failures) {
  const std::string filter =
      mix == "byzantine" ? " '--test-case=byzantine:*'" : " '--test-case-exclude=byzantine:*'";
  const kit::Run cases = kit::run(options.folder + "quorum_cases_mutant" + filter, mutation, 10);
  if (cases.has_failed()) failures.push_back("case: " + first_with(cases, "TEST CASE:  "));
}

void run_simulation(const kit::Options& options, int mutation, std::string_view mix,
                    kit::Failures& failures) {
  const kit::Run simulation =
      kit::run(simulation_of(options, mix) + " --seeds " + std::to_string(options.seeds), mutation);
  if (simulation.has_failed()) {
    failures.push_back(std::string(mix) + " " + describe_simulation(simulation));
  }
}

kit::Failures without_fault(const kit::Options& options) {
  kit::Failures failures;
  for (const char* mix : {"any", "byzantine"}) run_cases(options, kit::kNoFault, mix, failures);
  std::set<std::string_view> mixes;
  for (const Fault& fault : kQuorumFaults) mixes.insert(options.is_quick ? "any" : fault.mix);
  for (const std::string_view mix : mixes) run_simulation(options, kit::kNoFault, mix, failures);
  return failures;
}

kit::Failures with_fault(const kit::Options& options, const Fault& fault) {
  if (options.is_quick && fault.seed != 0) {
    const std::string seed = std::to_string(fault.seed);
    const std::string world = simulation_of(options, fault.mix) + " --seeds 1 --from " + seed;
    const kit::Run planted = kit::run(world, fault.number);
    if (planted.has_failed() && kit::run(world, kit::kNoFault).passed) {
      return {std::string(fault.mix) + " seed " + seed + ": " + first_with(planted, "): ")};
    }
  }
  kit::Failures failures;
  run_cases(options, fault.number, fault.mix, failures);
  if (failures.empty() || !options.is_quick) {
    run_simulation(options, fault.number, fault.mix, failures);
  }
  return failures;
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  std::vector<Fault> faults(kQuorumFaults.begin(), kQuorumFaults.end());
  faults.insert(faults.end(), kFaultsInByzantinePools.begin(), kFaultsInByzantinePools.end());
  return quorate::kit::plant_faults({faults, 3000, without_fault, with_fault}, argc, argv);
}
