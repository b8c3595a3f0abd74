// The program `group_simulation`: the layer above Raft by seed (tests/simulation/kit/seeds.h has
// its options).
//
//   --seed N --crowd M   measures how fast a ring change reaches M observers; exceeding
//                        kSpreadLimit is a violation
#include <algorithm>
#include <cstdio>

#include "tests/simulation/group/deployment.h"
#include "tests/simulation/kit/seeds.h"

namespace quorate::group_simulation {
namespace {

/// The time limit for a change to reach a crowd, at the 99th percentile.
constexpr Duration kSpreadLimit = ms(100);

Duration percentile(std::vector<Duration> times, size_t percent) {
  std::ranges::sort(times);
  return times[std::min(times.size() - 1, times.size() * percent / 100)];
}

std::string crowd_violation(const std::vector<Duration>& spreads) {
  if (spreads.empty()) return "no change has spread";
  return percentile(spreads, 99) < kSpreadLimit ? "" : "a change spreads too slowly";
}

/// Prints the median, the 99th percentile and the maximum of `times`.
void print_times(const char* what, const std::vector<Duration>& times) {
  if (times.empty()) return;
  const auto at = [&](size_t percent) {
    return static_cast<double>(percentile(times, percent).count()) / 1e6;
  };
  std::printf("%s: n=%zu p50=%.1f ms p99=%.1f ms max=%.1f ms (virtual)\n", what, times.size(),
              at(50), at(99), at(100));
}

void append(std::vector<Duration>& to, const std::vector<Duration>& from) {
  to.insert(to.end(), from.begin(), from.end());
}

/// Runs towns and collects their measurements.
struct Towns {
  uint64_t crowd = 0;  ///< the number of observers; 0 lets the seed decide
  Measures measures;

  kit::Outcome run(uint64_t seed, bool verbose) {
    kit::Outcome outcome;
    World world(seed, verbose);
    const Setting setting =
        crowd > 0 ? crowd_setting(static_cast<uint32_t>(crowd)) : draw_setting(world.random, seed);
    outcome.setting = describe(setting);
    try {
      Deployment deployment(world, setting);
      try {
        deployment.run();
      } catch (const Violation& violation) {
        outcome.violation = violation.what;
      }
      const Measures one = deployment.measures();
      if (crowd > 0 && outcome.violation.empty()) outcome.violation = crowd_violation(one.spreads);
      append(measures.ejections, one.ejections);
      append(measures.first_ejections, one.first_ejections);
      append(measures.sessions, one.sessions);
      append(measures.spreads, one.spreads);
    } catch (const Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.trace = world.trace_hash();
    outcome.events = world.events_run();
    outcome.counts = world.counted.all();
    return outcome;
  }

  void print() const {
    print_times("backend dies -> ejection committed", measures.first_ejections);
    print_times("backend dies -> every proxy knows", measures.ejections);
    print_times("proxy dies -> its session has ended", measures.sessions);
    print_times("change committed -> each process has it", measures.spreads);
  }
};

}  // namespace
}  // namespace quorate::group_simulation

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  group_simulation::Towns towns;
  const kit::Simulation simulation{
      .run = [&](uint64_t seed, bool verbose) { return towns.run(seed, verbose); },
      .names = group_simulation::kCountNames,
      .repeat = "make sim NAME=group",
      .options = " [--crowd N]",
      .take =
          [&](std::string_view option, const char* value, bool& took_value) {
            const auto crowd =
                value != nullptr ? base::parse_integer<uint64_t>(value) : std::nullopt;
            if (option != "--crowd" || !crowd) return false;
            towns.crowd = *crowd;
            return took_value = true;
          },
      .report = [&] { towns.print(); }};
  return kit::SeedRunner(simulation).run(argc, argv);
}
