// The program `raft_simulation`: the Raft group by seed (tests/simulation/kit/seeds.h has its
// options).
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/raft/cluster.h"

namespace quorate::simulation {
namespace {

kit::Outcome run(uint64_t seed, bool verbose) {
  kit::Outcome outcome;
  World world(seed, verbose);
  const Profile profile = draw_profile(world.random, seed);
  outcome.setting = describe(profile);
  try {
    Cluster cluster(world, profile);
    cluster.run();
  } catch (const Violation& violation) {
    outcome.violation = violation.what;
  }
  outcome.trace = world.trace_hash();
  outcome.events = world.events_run();
  outcome.counts = world.counts.all();
  return outcome;
}

}  // namespace
}  // namespace quorate::simulation

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const kit::Simulation simulation{
      .run = simulation::run, .names = simulation::kCountNames, .repeat = "make sim NAME=raft"};
  return kit::SeedRunner(simulation).run(argc, argv);
}
