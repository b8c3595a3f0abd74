// The program `messages_simulation` simulates subscribers of an `all` pool, one world per seed.
// See tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/messages/world.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const kit::Simulation simulation{.run = messages_simulation::run_world,
                                   .names = messages_simulation::kCountNames,
                                   .repeat = "make sim NAME=messages"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
