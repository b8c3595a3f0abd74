// The program `replicate_simulation` simulates replicated pools, one world per seed. See
// tests/simulation/seeds.h for the common options.
//
//   [--mix NAME]   worlds of one family (profile.h)
//   [--scripts]    backends also run the real scripts in an embedded Lua (slower)
#include "tests/simulation/replicate/world.h"
#include "tests/simulation/seeds.h"

namespace quorate::replicate_simulation {
namespace {

seeds::Outcome run(uint64_t seed, Mix mix, bool verbose, bool runs_scripts) {
  World world(seed, mix, verbose, runs_scripts);
  seeds::Outcome outcome{.setting = describe(world.profile())};
  try {
    world.run();
  } catch (const Violation& violation) {
    outcome.violation = violation.what;
  }
  const auto& counts = world.counts().of;
  outcome.counts.assign(counts.begin(), counts.end());
  outcome.trace = world.trace();
  return outcome;
}

}  // namespace
}  // namespace quorate::replicate_simulation

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  using replicate_simulation::Mix;
  Mix mix = Mix::kAny;
  bool runs_scripts = false;
  seeds::Simulation simulation{.run =
                                   [&](uint64_t seed, bool verbose) {
                                     return replicate_simulation::run(seed, mix, verbose,
                                                                      runs_scripts);
                                   },
                               .names = replicate_simulation::kCountNames,
                               .repeat = "make replicate-sim",
                               .options = " [--mix NAME] [--scripts]"};
  simulation.take = [&](std::string_view option, const char* value, bool& took_value) {
    if (option == "--scripts") return runs_scripts = true;
    const auto named = value != nullptr ? replicate_simulation::mix_named(value) : std::nullopt;
    if (option != "--mix" || !named) return false;
    mix = *named;
    simulation.repeat = "make replicate-sim MIX=" + std::string(value);
    return took_value = true;
  };
  return seeds::Program(simulation).run(argc, argv);
}
