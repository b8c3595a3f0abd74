// The program `settlement_simulation` simulates the commands in flight at failovers, one world per
// seed. See tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/settlement/world.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const kit::Simulation simulation{.run = settlement_simulation::run_world,
                                   .names = settlement_simulation::kCountNames,
                                   .repeat = "make sim NAME=settlement"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
