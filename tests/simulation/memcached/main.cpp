// The program `memcached_simulation` simulates one world per seed: a memcached shard, or for every
// fourth seed a migration. See tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/memcached/migration_world.h"
#include "tests/simulation/memcached/world.h"

namespace quorate::memcached_simulation {
namespace {

template <class Kind>
kit::Outcome run_world(uint64_t seed, bool verbose) {
  Kind world(seed, verbose);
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
}

}  // namespace
}  // namespace quorate::memcached_simulation

int main(int argc, char** argv) {
  using namespace quorate::memcached_simulation;  // NOLINT
  const auto run = [](uint64_t seed, bool verbose) {
    return seed % 4 == 0 ? run_world<MigrationWorld>(seed, verbose)
                         : run_world<World>(seed, verbose);
  };
  const quorate::kit::Simulation simulation{
      .run = run, .names = kCountNames, .repeat = "make sim NAME=memcached"};
  return quorate::kit::SeedRunner(simulation).run(argc, argv);
}
