// The program `migration_simulation` simulates the migrations of a pool, one world per seed. See
// tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/migration/world.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const auto run = [](uint64_t seed, bool is_verbose) {
    migration_simulation::Scheduler scheduler(seed, is_verbose);
    migration_simulation::World world(scheduler);
    kit::Outcome outcome;
    try {
      world.run();
    } catch (const kit::Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.setting = world.describe();
    outcome.trace = scheduler.time_trace();
    outcome.events = scheduler.events_run();
    outcome.counts.assign(scheduler.counts.begin(), scheduler.counts.end());
    return outcome;
  };
  const kit::Simulation simulation{
      .run = run, .names = migration_simulation::kCountNames, .repeat = "make sim NAME=migration"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
