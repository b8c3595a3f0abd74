// The command line that all programs of tests/mutations share. Each program supplies its faults,
// and says how to run its tests. plant_faults() turns on one fault after the other, and prints the
// tests that catch it.
//
//   PROGRAM [NAME...]     all faults, or those named; the last line: caught N of M
//       [--seeds N]       the number of simulated worlds in which to look for each fault
//       [--quick]         a program may skip tests that only confirm a result
//
// The tests are built with -DQUORATE_MUTATIONS, and lie in the program's directory. A fault counts
// as caught only if a test fails with the fault and passes without it. A timeout does not count.
#pragma once

#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/text.h"

namespace quorate::kit {

struct Fault {
  constexpr Fault(auto mutation, std::string_view its_name, std::string_view its_effect,
                  std::string_view its_mix = "any", uint64_t its_seed = 0)
      : number(static_cast<int>(mutation)),
        name(its_name),
        what(its_effect),
        mix(its_mix),
        seed(its_seed) {}

  int number;
  std::string_view name;
  std::string_view what;
  std::string_view mix;  ///< the family of simulated worlds that tests the fault
  /// A world that has caught the fault, or 0. A change of the code can make it miss; the search
  /// through all seeds then only takes longer.
  uint64_t seed;
};

inline constexpr int kNoFault = 0;

struct Run {
  /// Returns false after a timeout, because a slow test has caught nothing.
  bool has_failed() const { return !passed && has_ended; }

  bool passed = false;
  bool has_ended = false;  ///< the program ended before its timeout
  std::vector<std::string> lines;
};

/// Runs a program with a planted fault. The program is stopped, and fails, after `seconds` of CPU
/// time; wall time is unreliable on a shared machine.
inline Run run(const std::string& command, int mutation, int seconds = 600) {
  const std::string line = "ulimit -St " + std::to_string(seconds) +
                           "; QUORATE_MUTATION=" + std::to_string(mutation) + " timeout " +
                           std::to_string(10 * seconds) + " " + command + " 2>&1";
  Run result;
  FILE* pipe = ::popen(line.c_str(), "r");
  if (pipe == nullptr) return result;
  std::string text;
  for (int c = std::fgetc(pipe); c != EOF; c = std::fgetc(pipe)) {
    if (c == '\n') {
      result.lines.push_back(std::exchange(text, {}));
    } else {
      text += static_cast<char>(c);
    }
  }
  const int status = ::pclose(pipe);
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  result.passed = code == 0;
  result.has_ended = code != 124 && code != 128 + SIGXCPU;
  return result;
}

/// Returns the text after `mark` in the first line that contains `mark`.
inline std::string first_with(const Run& result, const std::string& mark) {
  for (const std::string& line : result.lines) {
    const size_t at = line.find(mark);
    if (at != std::string::npos) return line.substr(at + mark.size());
  }
  return {};
}

inline std::string describe_simulation(const Run& result) {
  const std::string after = first_with(result, "after ");
  const size_t seeds_end = after.find(" seeds: ");
  if (seeds_end != std::string::npos) {
    const size_t what = after.find("): ");
    return "simulation, " + after.substr(0, seeds_end) + " seeds: " + after.substr(what + 3);
  }
  const std::string assertion = first_with(result, "assertion failed: ");
  const std::string seed = first_with(result, " SEED=");
  return "simulation, " + seed + " seeds: ASSERT(" + assertion + ")";
}

struct Options {
  std::string folder;  ///< the directory of the tests, with a slash at its end
  uint64_t seeds = 0;
  bool is_quick = false;
};

/// One line for each test that has failed.
using Failures = std::vector<std::string>;

/// Returns the first world of a simulation that catches the fault. The worlds up to that one must
/// pass without the fault. --quick checks only the last of them.
inline Failures search_worlds(const std::string& command, const Options& options,
                              const Fault& fault) {
  const Run planted = run(command + " --seeds " + std::to_string(options.seeds), fault.number);
  const std::string seed = first_with(planted, " SEED=");
  if (!planted.has_failed() || seed.empty()) return {};
  const std::string worlds = (options.is_quick ? " --seed " : " --seeds ") + seed;
  if (!run(command + worlds, kNoFault).passed) return {};
  return {describe_simulation(planted)};
}

struct Suite {
  std::vector<Fault> faults;
  uint64_t seeds = 0;  ///< the default of --seeds
  /// Runs the tests without a fault. It is empty if `with_fault` does that itself.
  std::function<Failures(const Options&)> without_fault;
  std::function<Failures(const Options&, const Fault&)> with_fault;
};

/// Returns the program's exit code: 0 if all faults were caught, and 2 for a wrong command line.
inline int plant_faults(const Suite& suite, int argc, char** argv) {
  Options options{std::filesystem::absolute(argv[0]).remove_filename().string(), suite.seeds};
  std::vector<Fault> faults;
  for (int i = 1; i < argc; ++i) {
    const std::string_view word = argv[i];
    const auto seeds =
        word == "--seeds" && i + 1 < argc ? base::parse_integer<uint64_t>(argv[++i]) : std::nullopt;
    const auto named = std::ranges::find(suite.faults, word, &Fault::name);
    if (seeds) {
      options.seeds = *seeds;
    } else if (word == "--quick") {
      options.is_quick = true;
    } else if (named != suite.faults.end()) {
      faults.push_back(*named);
    } else {
      std::fprintf(stderr, "unknown: %s\nusage: %s [--quick] [--seeds N] [NAME...]\n", argv[i],
                   argv[0]);
      return 2;
    }
  }
  if (faults.empty()) faults = suite.faults;

  const Failures false_alarms = suite.without_fault ? suite.without_fault(options) : Failures{};
  if (!false_alarms.empty()) {
    std::printf("the tests fail without a fault: %s\n", false_alarms.front().c_str());
    return 1;
  }
  size_t caught = 0;
  for (const Fault& fault : faults) {
    const Failures failures = suite.with_fault(options, fault);
    if (!failures.empty()) ++caught;
    std::printf("%s %s: %s\n", failures.empty() ? "MISSED" : "caught",
                std::string(fault.name).c_str(), std::string(fault.what).c_str());
    for (const std::string& line : failures) std::printf("         %s\n", line.c_str());
    std::fflush(stdout);
  }
  std::printf("caught %zu of %zu\n", caught, faults.size());
  return caught == faults.size() ? 0 : 1;
}

}  // namespace quorate::kit
