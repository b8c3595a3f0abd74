// SeedRunner: the command line that all simulation programs share. Each program supplies a function
// that runs one world. SeedRunner runs one or many seeds, and prints the results and the command
// that repeats a failure.
//
//   PROGRAM --seed N [--verbose]       one world; the last line: `seed=… trace=…` and the counts
//   PROGRAM --seeds COUNT [--from N]   many worlds; the last line has the totals
//       [--seconds N]                  begins no further world after this time
//       [--twice]                      runs each seed twice; the traces must be equal
//       [--traces]                     a line for each seed, to be compared between compilers
//       [--allow-zero]                 a count of zero is not a failure
//   --reaches CASE                     fails unless a world reaches CASE; prints those seeds
#pragma once

#include <malloc.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/text.h"
#include "tests/simulation/kit/cases.h"
#include "tests/simulation/kit/digest.h"

namespace quorate::kit {

/// The result of one world.
struct Outcome {
  std::string setting{};
  std::string violation{};  ///< empty if all checks passed
  uint64_t trace = 0;
  uint64_t events = 0;             ///< 0 if events are not counted
  std::vector<uint64_t> counts{};  ///< in the order of Simulation::names
  Cases cases{};
};

struct Simulation {
  std::function<Outcome(uint64_t seed, bool verbose)> run;
  std::span<const std::string_view> names;  ///< names of the counts
  std::string repeat;                       ///< command that repeats a run, without " SEED=n"
  std::string options{};                    ///< usage text for the options of `take`
  /// Returns false if the option is unknown. Parses a program-specific option and its value.
  std::function<bool(std::string_view option, const char* value, bool& took_value)> take{};
  /// Prints additional measurements before the last line.
  std::function<void()> report{};
};

class SeedRunner {
 public:
  explicit SeedRunner(const Simulation& simulation) : simulation_(simulation) { the_ = this; }

  int run(int argc, char** argv) {
    if (!parse(argc, argv)) {
      std::fprintf(stderr,
                   "usage: %s --seed N [--verbose] | --seeds COUNT [--from N] [--seconds N] "
                   "[--twice] [--traces] [--allow-zero] [--reaches CASE]%s\n",
                   argv[0], simulation_.options.c_str());
      return 2;
    }
    // Each world reuses the previous world's memory. Returning memory to the kernel between worlds
    // took three quarters of the run time.
    mallopt(M_MMAP_THRESHOLD, kMaxKept);
    mallopt(M_TRIM_THRESHOLD, kMaxKept);
    // A failed ASSERT aborts the process, so the handler prints the seed.
    std::signal(SIGABRT, [](int) {
      the_->say_how_to_repeat();
      std::fflush(stdout);
    });
    if (!(one_ ? run_one() : run_many())) return 1;
    if (wanted_case_.empty() || has_reached_) return 0;
    std::printf("no world has reached the case %s; see docs/internals/testing.md\n",
                wanted_case_.c_str());
    return 1;
  }

 private:
  Outcome world(uint64_t seed) {
    seed_ = seed;
    Outcome outcome = simulation_.run(seed, verbose_);
    if (outcome.cases.contains(wanted_case_)) {
      has_reached_ = true;
      std::printf("%s is reached by seed %llu\n", wanted_case_.c_str(), number(seed));
    }
    return outcome;
  }

  void say_how_to_repeat() const {
    std::printf("repeat it: %s SEED=%llu\n", simulation_.repeat.c_str(), number(seed_));
  }
  void tell(const Outcome& outcome) const {
    std::printf("seed %llu (%s): %s\n", number(seed_), outcome.setting.c_str(),
                outcome.violation.c_str());
    say_how_to_repeat();
  }
  static unsigned long long number(uint64_t value) { return value; }  // for printf's %llu

  std::string listed(uint64_t events, const std::vector<uint64_t>& counts) const {
    std::string text = events > 0 ? " events=" + std::to_string(events) : "";
    for (size_t i = 0; i < counts.size(); ++i) {
      text.append(" ").append(simulation_.names[i]).append("=").append(std::to_string(counts[i]));
    }
    return text;
  }

  bool run_one() {
    const Outcome outcome = world(from_);
    std::printf("%s\n", outcome.setting.c_str());
    if (!outcome.violation.empty()) tell(outcome);
    if (simulation_.report) simulation_.report();
    std::printf("seed=%llu trace=%016llx%s\n", number(from_), number(outcome.trace),
                listed(outcome.events, outcome.counts).c_str());
    return outcome.violation.empty();
  }

  bool run_many() {
    std::vector<uint64_t> total(simulation_.names.size());
    uint64_t events = 0;
    uint64_t traces = 0;
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds_);
    for (uint64_t i = 0; i < seeds_; ++i) {
      const Outcome outcome = world(from_ + i);
      if (!outcome.violation.empty()) {
        std::printf("after %llu seeds: ", number(i + 1));
        tell(outcome);
        return false;
      }
      if (twice_ && world(from_ + i).trace != outcome.trace) {
        std::printf("seed %llu: another trace on a second run\n", number(seed_));
        return false;
      }
      if (traces_) std::printf("%llu %016llx\n", number(seed_), number(outcome.trace));
      for (size_t what = 0; what < total.size(); ++what) total[what] += outcome.counts[what];
      events += outcome.events;
      traces = fnv_step(traces, outcome.trace);
      if (seconds_ != 0 && std::chrono::steady_clock::now() >= end) break;
    }
    bool complete = true;
    for (size_t i = 0; i < total.size(); ++i) {
      if (total[i] > 0) continue;
      complete = false;
      const std::string_view name = simulation_.names[i];
      std::printf("never happened: %.*s\n", static_cast<int>(name.size()), name.data());
    }
    if (simulation_.report) simulation_.report();
    std::printf("seeds=%llu..%llu traces=%016llx%s\n", number(from_), number(seed_), number(traces),
                listed(events, total).c_str());
    return complete || allow_zero_;
  }

  bool parse(int argc, char** argv) {
    for (int i = 1; i < argc; ++i) {
      const std::string_view word = argv[i];
      const char* value = i + 1 < argc ? argv[i + 1] : nullptr;
      bool took_value = false;
      const auto read = [&](uint64_t& target) {
        const auto parsed = value != nullptr ? base::parse_integer<uint64_t>(value) : std::nullopt;
        if (parsed) target = *parsed;
        return took_value = parsed.has_value();
      };
      if (word == "--seed") {
        one_ = true;
        if (!read(from_)) return false;
      } else if (word == "--seeds") {
        if (!read(seeds_)) return false;
      } else if (word == "--seconds") {
        if (!read(seconds_)) return false;
      } else if (word == "--from") {
        if (!read(from_)) return false;
      } else if (word == "--reaches" && value != nullptr) {
        wanted_case_ = value;
        took_value = true;
      } else if (word == "--verbose") {
        verbose_ = true;
      } else if (word == "--twice") {
        twice_ = true;
      } else if (word == "--traces") {
        traces_ = true;
      } else if (word == "--allow-zero") {
        allow_zero_ = true;
      } else if (!simulation_.take || !simulation_.take(word, value, took_value)) {
        return false;
      }
      i += took_value ? 1 : 0;
    }
    return true;
  }

  static constexpr int kMaxKept = 32 << 20;  ///< bytes; the largest threshold that malloc accepts

  static inline SeedRunner* the_ = nullptr;
  const Simulation& simulation_;
  uint64_t from_ = 1;
  uint64_t seeds_ = 1;
  uint64_t seconds_ = 0;  ///< 0 for no limit
  uint64_t seed_ = 0;     ///< the current seed
  std::string wanted_case_;
  bool has_reached_ = false;
  bool one_ = false;
  bool verbose_ = false;
  bool twice_ = false;
  bool traces_ = false;
  bool allow_zero_ = false;
};

}  // namespace quorate::kit
