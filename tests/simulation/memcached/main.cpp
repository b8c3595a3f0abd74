// The program `memcached_simulation` simulates a memcached shard, one world per seed. See
// tests/simulation/seeds.h for the options.
#include "tests/simulation/memcached/world.h"
#include "tests/simulation/seeds.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const auto run = [](uint64_t seed, bool verbose) {
    memcached_simulation::World world(seed, verbose);
    seeds::Outcome outcome{.setting = world.describe()};
    try {
      world.run();
    } catch (const memcached_simulation::Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.counts.assign(world.counts.begin(), world.counts.end());
    outcome.trace = world.trace;
    return outcome;
  };
  const seeds::Simulation simulation{
      .run = run, .names = memcached_simulation::kCountNames, .repeat = "make memcached-sim"};
  return seeds::Program(simulation).run(argc, argv);
}
