// The program `quorum_mutations` plants each fault of quorum writes in turn, and shows which
// unit tests and simulated worlds catch it.
//
//   quorum_mutations [--quick] [--seeds N] [NAME...]     the last line: caught N of M
//
// --quick skips the simulation for a fault that a case has caught. For a fault with a known seed
// (faults.h), it first tries only that world.
//
// quorum_cases_mutant and quorum_simulation_mutant must be in this program's directory. A
// fault counts as caught only if a test fails with the fault and passes without it. A timeout does
// not count.
#include <cstdio>
#include <filesystem>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/text.h"
#include "tests/mutations/quorum/faults.h"
#include "tests/mutations/trial.h"

namespace quorate::mutations {
namespace {

class Judge {
 public:
  Judge(std::string folder, uint64_t seeds) : folder_(std::move(folder)), seeds_(seeds) {}

  /// Returns the cases that caught the fault.
  std::vector<std::string> by_cases(int mutation) const {
    const Run cases = run(folder_ + "/quorum_cases_mutant", mutation, 10);
    if (cases.passed || !cases.has_ended) return {};
    return {"case: " + first_with(cases, "TEST CASE:  ")};
  }
  std::vector<std::string> by_simulation(int mutation, std::string_view mix) const {
    const Run simulation = run(folder_ + "/quorum_simulation_mutant --allow-zero --mix " +
                                   std::string(mix) + " --seeds " + std::to_string(seeds_),
                               mutation);
    if (simulation.passed || !simulation.has_ended) return {};
    return {std::string(mix) + " " + describe_simulation(simulation)};
  }
  /// Runs the fault's known world, with and without the fault.
  std::vector<std::string> by_known_seed(const QuorumFault& fault) const {
    if (fault.seed == 0) return {};
    const std::string world = folder_ + "/quorum_simulation_mutant --allow-zero --seeds 1 --mix " +
                              std::string(fault.mix) + " --from " + std::to_string(fault.seed);
    const Run planted = run(world, fault.number);
    if (planted.passed || !planted.has_ended || !run(world, 0).passed) return {};
    return {std::string(fault.mix) + " seed " + std::to_string(fault.seed) + ": " +
            first_with(planted, "): ")};
  }

 private:
  std::string folder_;
  uint64_t seeds_;
};

/// Returns the tests that fail without a planted fault.
std::vector<std::string> false_alarms(const Judge& judge, bool is_quick) {
  std::vector<std::string> alarms = judge.by_cases(0);
  std::set<std::string_view> mixes;
  for (const QuorumFault& one : kQuorumFaults) mixes.insert(one.mix);
  if (is_quick) mixes = {"any"};
  for (const std::string_view mix : mixes) {
    const std::vector<std::string> more = judge.by_simulation(0, mix);
    alarms.insert(alarms.end(), more.begin(), more.end());
  }
  return alarms;
}

int judge_all(const Judge& judge, bool is_quick, const std::vector<std::string>& names) {
  for (const std::string& alarm : false_alarms(judge, is_quick)) {
    std::printf("the tests fail without a fault: %s\n", alarm.c_str());
    return 1;
  }
  Trial trial(names);
  for (const QuorumFault& one : kQuorumFaults) {
    if (!trial.wants(one.name)) continue;
    std::vector<std::string> by;
    if (is_quick) by = judge.by_known_seed(one);
    if (by.empty()) by = judge.by_cases(one.number);
    if (by.empty() || !is_quick) {
      const std::vector<std::string> more = judge.by_simulation(one.number, one.mix);
      by.insert(by.end(), more.begin(), more.end());
    }
    trial.planted(one.name, one.what, by);
  }
  return trial.end() ? 0 : 1;
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  uint64_t seeds = 3000;
  bool is_quick = false;
  std::vector<std::string> names;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    const auto number = word == "--seeds" && i + 1 < argc
                            ? quorate::base::parse_integer<uint64_t>(argv[i + 1])
                            : std::nullopt;
    if (number) {
      seeds = *number;
      ++i;
    } else if (word == "--quick") {
      is_quick = true;
    } else {
      names.push_back(word);
    }
  }
  const std::string folder = std::filesystem::path(argv[0]).parent_path().string();
  return judge_all(Judge(folder.empty() ? "." : folder, seeds), is_quick, names);
}
