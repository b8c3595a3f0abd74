#include "tests/simulation/shards/search.h"

#include <malloc.h>
#include <sched.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <csignal>
#include <cstdio>
#include <numeric>
#include <thread>
#include <unordered_set>

#include "consensus/base/text.h"
#include "tests/simulation/shards/path_run.h"

namespace quorate::shard_simulation {
namespace {

using Clock = std::chrono::steady_clock;

/// The runs of a batch share the cores, and see only the states of earlier batches.
constexpr size_t kRunsInBatch = 128;

struct SearchOptions {
  uint64_t faults = 2;
  uint64_t seconds = UINT32_MAX;
  uint64_t runs = UINT64_MAX;
  uint64_t only = UINT64_MAX;  // a bit for the number of each fault
  std::optional<Path> path;
  bool is_verbose = false;
};

thread_local Path running_path;

void say_how_to_repeat(const Path& path) {
  std::printf("repeat it: make model-check REPLAY=%s\n", to_text(path).c_str());
  std::fflush(stdout);
}

size_t usable_cores() {
  cpu_set_t cores;
  return sched_getaffinity(0, sizeof cores, &cores) == 0 ? static_cast<size_t>(CPU_COUNT(&cores))
                                                         : 1;
}

class Search {
 public:
  explicit Search(const SearchOptions& options) : options_(options) {}

  /// Returns false after a violation.
  bool run() {
    batch_ = {{.path = {.appends = false}}, {.path = {.appends = true}}};
    if (!run_batch()) return false;
    for (faults_ = 1; faults_ <= options_.faults && !is_late(); ++faults_) {
      // The opening counts as a fault, because it has as many states as a failover.
      if (!place_next_fault(std::exchange(found_, std::exchange(of_opening_, {})))) return false;
    }
    return true;
  }

 private:
  /// A state, with the first path that has led to it. The last placement has no fault yet.
  struct Origin {
    Path path;
    uint64_t faults;
  };
  struct Job {
    Path path;
    std::optional<std::string> violation{};
    std::vector<PathRun::State> states{};
    uint64_t events = 0;
  };

  bool is_last() const { return faults_ == options_.faults; }
  bool is_late() const { return Clock::now() - began_ >= std::chrono::seconds(options_.seconds); }

  bool is_chosen(const Path& path) const {
    const auto placements = std::span(path.placements).first(path.size);
    return !is_last() || std::ranges::all_of(placements, [this](const Placement& one) {
      return (options_.only >> one.fault & 1) != 0;
    });
  }

  bool place_next_fault(const std::vector<Origin>& origins) {
    uint64_t placements = 0;
    for (const Origin& origin : origins)
      placements += static_cast<uint64_t>(std::popcount(origin.faults));
    // This stride visits each pair of a state and a fault once, and spreads any share of them
    // evenly.
    const uint64_t pairs = origins.size() * kFaultNumbers;
    uint64_t stride = pairs * 618 / 1000;
    while (std::gcd(stride, pairs) > 1 && pairs > 0) ++stride;
    runs_ = events_ = 0;
    const uint64_t max_runs = is_last() ? options_.runs : UINT64_MAX;
    for (uint64_t i = 0, pair = 0; i < pairs && runs_ + batch_.size() < max_runs;
         ++i, pair = (pair + stride) % pairs) {
      const Origin& origin = origins[pair / kFaultNumbers];
      const auto fault = static_cast<uint8_t>(pair % kFaultNumbers);
      Path path = origin.path;
      path.placements.at(path.size - 1U).fault = fault;
      if ((origin.faults >> fault & 1) == 0 || !is_chosen(path)) continue;
      batch_.push_back({path});
      if (batch_.size() < kRunsInBatch) continue;
      if (!run_batch()) return false;
      if (is_late()) break;
    }
    if (!run_batch()) return false;
    // The share is rounded down, so that 100% means all.
    const uint64_t permille = runs_ * 1000 / std::max<uint64_t>(placements, 1);
    std::printf("%s\n",
                ("faults=" + std::to_string(faults_) + " states=" + std::to_string(origins.size()) +
                 " placements=" + std::to_string(placements) + " runs=" + std::to_string(runs_) +
                 " covered=" + std::to_string(permille / 10) + "." + std::to_string(permille % 10) +
                 "% events=" + std::to_string(events_) +
                 " seconds=" + std::to_string((Clock::now() - began_) / 1s))
                    .c_str());
    std::fflush(stdout);
    return true;
  }

  void run_job(Job& job) const {
    running_path = job.path;
    PathRun run(job.path, false);
    job.violation = is_last()
                        ? run.run()
                        : run.run([this](uint64_t digest) { return !seen_.contains(digest); });
    job.states = run.states();
    job.events = run.events();
  }

  bool run_batch() {
    std::atomic<size_t> next = 0;
    const auto work = [&] {
      for (size_t i = next++; i < batch_.size(); i = next++) run_job(batch_[i]);
    };
    std::vector<std::thread> others;
    for (size_t i = 1; i < cores_; ++i) others.emplace_back(work);
    work();
    for (std::thread& other : others) other.join();

    for (const Job& job : std::exchange(batch_, {})) {
      ++runs_;
      events_ += job.events;
      if (job.violation) {
        std::printf("violation in run %s with %s faults: %s\n", std::to_string(runs_).c_str(),
                    std::to_string(faults_).c_str(), job.violation->c_str());
        say_how_to_repeat(job.path);
        return false;
      }
      for (const PathRun::State& state : job.states) {
        if (!seen_.insert(state.digest).second) continue;
        Path path = job.path;
        path.placements.at(path.size++).event = state.event;
        (faults_ == 0 && state.is_opening ? of_opening_ : found_).push_back({path, state.faults});
      }
    }
    return true;
  }

  const SearchOptions options_;
  const size_t cores_ = usable_cores();
  const Clock::time_point began_ = Clock::now();
  std::unordered_set<uint64_t> seen_;
  std::vector<Origin> found_;  // the states that the runs with `faults_` faults have added
  std::vector<Origin> of_opening_;
  std::vector<Job> batch_;
  uint64_t faults_ = 0;
  uint64_t runs_ = 0;
  uint64_t events_ = 0;
};

/// Returns 0 if a name is unknown.
uint64_t faults_of_kinds(std::string_view names) {
  uint64_t faults = 0;
  while (!names.empty()) {
    const auto* traits =
        std::ranges::find(kFaultTraits, base::cut_at(names, ','), &FaultTraits::name);
    if (traits == kFaultTraits.end()) return 0;
    faults |= ((uint64_t{1} << kSearchedServers) - 1)
              << static_cast<size_t>(traits - kFaultTraits.begin()) * kSearchedServers;
  }
  return faults;
}

std::optional<SearchOptions> parse_search_options(std::span<char*> words) {
  SearchOptions options;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--verbose") {
      options.is_verbose = true;
      continue;
    }
    const std::string_view value = ++i < words.size() ? words[i] : "";
    const uint64_t number = base::parse_integer<uint32_t>(value).value_or(0);
    if (word == "--faults" && number > 0 && number <= kMaxPlacements) {
      options.faults = number;
    } else if (word == "--seconds" && number > 0) {
      options.seconds = number;
    } else if (word == "--runs" && number > 0) {
      options.runs = number;
    } else if (word == "--only" && faults_of_kinds(value) != 0) {
      options.only = faults_of_kinds(value);
    } else if (word == "--path" && parse_path(value)) {
      options.path = parse_path(value);
    } else {
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

int search(std::span<char*> words) {
  const std::optional<SearchOptions> options = parse_search_options(words);
  if (!options) {
    std::fprintf(stderr,
                 "usage: --search [--faults 1|2|3] [--seconds N] [--runs N] [--only KIND,KIND] | "
                 "--search --path PATH [--verbose]\n");
    return 2;
  }
  // As in kit/seeds.h: each run reuses the memory of the last one, and a failed ASSERT names its
  // run.
  mallopt(M_TRIM_THRESHOLD, 32 << 20);
  std::signal(SIGABRT, [](int) { say_how_to_repeat(running_path); });
  if (!options->path) return Search(*options).run() ? 0 : 1;
  running_path = *options->path;
  const std::optional<std::string> violation = PathRun(running_path, options->is_verbose).run();
  std::printf("%s\n", violation.value_or("no violation").c_str());
  return violation ? 1 : 0;
}

}  // namespace quorate::shard_simulation
