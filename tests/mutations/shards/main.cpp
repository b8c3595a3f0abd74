// The program `shards_mutations` plants each fault of shards in turn, and shows the first simulated
// world that catches it.
//
//   shards_mutations [--quick] [NAME...]     the last line: caught N of M
//
// A fault counts as caught only if the worlds up to that one pass without the fault. --quick checks
// only the last of them. shards_simulation_mutant must be in this program's directory.
#include <filesystem>
#include <string>
#include <vector>

#include "tests/mutations/shards/faults.h"
#include "tests/mutations/trial.h"

namespace quorate::mutations {
namespace {

/// Returns how the simulation has caught the fault, or nothing.
std::vector<std::string> catch_fault(const std::string& program, const ShardFault& fault,
                                     bool is_quick) {
  const std::string command = program + " --allow-zero --mix " + std::string(fault.mix);
  const Run planted = run(command + " --seeds 50000", fault.number);
  const std::string seed = first_with(planted, " SEED=");
  if (planted.passed || !planted.has_ended || seed.empty()) return {};
  if (!run(command + (is_quick ? " --seed " : " --seeds ") + seed, 0).passed) return {};
  return {std::string(fault.mix) + " " + describe_simulation(planted)};
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  std::vector<std::string> names(argv + 1, argv + argc);
  const bool is_quick = std::erase(names, "--quick") > 0;
  const std::string folder = std::filesystem::path(argv[0]).parent_path().string();
  const std::string program = (folder.empty() ? "." : folder) + "/shards_simulation_mutant";
  Trial trial(names);
  for (const ShardFault& fault : kShardFaults) {
    if (!trial.wants(fault.name)) continue;
    trial.planted(fault.name, fault.what, catch_fault(program, fault, is_quick));
  }
  return trial.end() ? 0 : 1;
}
