// The program `quorum_simulation` simulates quorum pools, one world per seed. See
// tests/simulation/kit/seeds.h for the common options.
//
//   [--mix NAME]   worlds with one workload (profile.h)
//   [--scripts]    backends also run the real scripts in an embedded Lua (slower)
#include <array>
#include <cstdio>
#include <vector>

#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {
namespace {

bool is_reported(Count count, Mix mix) {
  using enum Count;
  if (has_transactions(mix)) return count >= kCuts && count < kLies;
  if (mix != Mix::kByzantine) return count < kStrikes;
  // Only whole states are proposed, and none is withdrawn or settled.
  const bool is_impossible = count == kNeedState || count == kTransfers || count == kWithdrawals ||
                             count == kCopies || count == kSettled;
  return (count < kStrikes && !is_impossible) || count >= kLies;
}

/// Returns the entries, of counts or of their names, that the worlds of this mix report.
template <class Entry, size_t kSize>
std::vector<Entry> reported(const std::array<Entry, kSize>& all, Mix mix) {
  std::vector<Entry> entries;
  for (size_t i = 0; i < kSize; ++i) {
    if (is_reported(static_cast<Count>(i), mix)) entries.push_back(all[i]);
  }
  return entries;
}

std::vector<std::string_view> names_of_counts(Mix mix) { return reported(kCountNames, mix); }

kit::Outcome run(uint64_t seed, Mix mix, bool verbose, bool runs_scripts, uint64_t& undecided) {
  World world(seed, mix, verbose, runs_scripts);
  kit::Outcome outcome{.setting = describe(world.profile())};
  try {
    world.run();
  } catch (const Violation& violation) {
    outcome.violation = violation.what;
  }
  if (world.is_undecided()) ++undecided;
  outcome.counts = reported(world.counts().of, mix);
  outcome.trace = world.trace();
  outcome.cases = world.cases();
  return outcome;
}

}  // namespace
}  // namespace quorate::quorum_simulation

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  using quorum_simulation::Mix;
  Mix mix = Mix::kAny;
  bool runs_scripts = false;
  uint64_t undecided = 0;
  auto names = quorum_simulation::names_of_counts(mix);
  kit::Simulation simulation{.run =
                                 [&](uint64_t seed, bool verbose) {
                                   return quorum_simulation::run(seed, mix, verbose, runs_scripts,
                                                                 undecided);
                                 },
                             .names = names,
                             .repeat = "make sim NAME=quorum",
                             .options = " [--mix NAME] [--scripts]"};
  simulation.take = [&](std::string_view option, const char* value, bool& took_value) {
    if (option == "--scripts") return runs_scripts = true;
    const auto named = value != nullptr ? quorum_simulation::mix_named(value) : std::nullopt;
    if (option != "--mix" || !named) return false;
    mix = *named;
    simulation.names = names = quorum_simulation::names_of_counts(mix);
    simulation.repeat = "make sim NAME=quorum MIX=" + std::string(value);
    return took_value = true;
  };
  simulation.report = [&] {
    if (undecided == 0) return;
    std::printf("the checker gave up on %s histories\n", std::to_string(undecided).c_str());
  };
  return kit::SeedRunner(simulation).run(argc, argv);
}
