// The program `copies_simulation` simulates a memcached shard, one world per seed. See
// tests/simulation/seeds.h for the options.
#include "tests/simulation/copies/world.h"
#include "tests/simulation/seeds.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const auto run = [](uint64_t seed, bool verbose) {
    copies_simulation::World world(seed, verbose);
    seeds::Outcome outcome{.setting = world.describe()};
    try {
      world.run();
    } catch (const copies_simulation::Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.counts.assign(world.counts.begin(), world.counts.end());
    outcome.trace = world.trace;
    return outcome;
  };
  const seeds::Simulation simulation{
      .run = run, .names = copies_simulation::kCountNames, .repeat = "make copies-sim"};
  return seeds::Program(simulation).run(argc, argv);
}
