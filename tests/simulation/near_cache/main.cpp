// The program `near_cache_simulation` simulates two workers with near caches, one world per seed.
// See tests/simulation/kit/seeds.h for the options.
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/near_cache/world.h"

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const kit::Simulation simulation{.run = near_cache_simulation::run_world,
                                   .names = near_cache_simulation::kCountNames,
                                   .repeat = "make sim NAME=near_cache"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
