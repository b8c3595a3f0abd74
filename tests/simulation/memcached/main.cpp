// The program `memcached_simulation` simulates a memcached shard, one world per seed. See
// tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/memcached/world.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const auto run = [](uint64_t seed, bool verbose) {
    memcached_simulation::World world(seed, verbose);
    kit::Outcome outcome{.setting = world.describe()};
    try {
      world.run();
    } catch (const kit::Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.counts.assign(world.counts.begin(), world.counts.end());
    outcome.trace = world.time_trace();
    outcome.cases = world.cases();
    return outcome;
  };
  const kit::Simulation simulation{
      .run = run, .names = memcached_simulation::kCountNames, .repeat = "make sim NAME=memcached"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
