// The program `control_simulation` simulates the leader's decisions to empty or to fence a server,
// one world per seed. An odd seed has admissions, and an even one has rollouts. See
// tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/control/worlds.h"
#include "tests/simulation/kit/seeds.h"

int main(int argc, char** argv) {
  using namespace quorate;                      // NOLINT
  using namespace quorate::control_simulation;  // NOLINT
  const auto run = [](uint64_t seed, bool is_verbose) {
    Group group(seed, is_verbose);
    kit::Outcome outcome;
    try {
      (seed % 2 == 1 ? run_admission_world : run_rollout_world)(group, outcome.setting);
    } catch (const Violation& violation) {
      outcome.violation = violation.what;
    }
    outcome.trace = group.time_trace();
    outcome.events = group.events_run();
    outcome.counts.assign(group.counts.begin(), group.counts.end());
    outcome.cases = group.cases();
    return outcome;
  };
  const kit::Simulation simulation{
      .run = run, .names = kCountNames, .repeat = "make sim NAME=control"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
