// The program `mutations` plants each fault of Raft and of the layer above it. See
// tests/simulation/kit/planted_faults.h for the options.
#include <string>
#include <vector>

#include "tests/mutations/group_faults.h"
#include "tests/mutations/mutations.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

std::string describe_conversations(const kit::Run& result) {
  const std::string place = first_with(result, QUORATE_CONVERSATIONS "/");
  if (!place.empty()) return "conversation: " + place.substr(0, place.find(": "));
  return "conversation: ASSERT(" + first_with(result, "assertion failed: ") + ")";
}

kit::Failures run_tests(const kit::Options& options, int mutation, bool of_group) {
  const auto run = [&](const std::string& command) {
    return kit::run(options.folder + command, mutation);
  };
  kit::Failures failures;
  // A group simulation takes several times as long as a Raft simulation.
  const std::string program = of_group ? "group_simulation_mutant" : "simulation_mutant";
  const uint64_t seeds = of_group ? options.seeds / 3 : options.seeds;
  const kit::Run simulation = run(program + " --allow-zero --seeds " + std::to_string(seeds));
  if (simulation.has_failed()) failures.push_back(describe_simulation(simulation));
  if (!of_group) {
    const kit::Run conversations =
        run("raft_conversations_mutant " QUORATE_CONVERSATIONS "/[!C]*.txt");
    if (conversations.has_failed()) failures.push_back(describe_conversations(conversations));
  }
  const kit::Run units = run(of_group ? "group_unit_tests_mutant" : "raft_unit_tests_mutant");
  if (units.has_failed()) failures.push_back("unit test: " + first_with(units, "TEST CASE:  "));
  return failures;
}

kit::Failures without_fault(const kit::Options& options) {
  const kit::Failures of_raft = run_tests(options, kit::kNoFault, false);
  return of_raft.empty() ? run_tests(options, kit::kNoFault, true) : of_raft;
}

kit::Failures with_fault(const kit::Options& options, const Fault& fault) {
  return run_tests(options, fault.number, fault.number > static_cast<int>(Mutation::kEnd));
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  std::vector<Fault> faults(kFaults.begin(), kFaults.end());
  faults.insert(faults.end(), kGroupFaults.begin(), kGroupFaults.end());
  return quorate::kit::plant_faults({faults, 3000, without_fault, with_fault}, argc, argv);
}
