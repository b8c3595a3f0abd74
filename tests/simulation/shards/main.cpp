// The program `shards_simulation`: the production failover, cluster map and ack tracker among
// failing Redis servers, former leaders and proxies with old plans. See ../kit/seeds.h for its
// options.
//
//   --mix NAME     only worlds of this family (mix.h); otherwise the seed chooses
//   --version N    the cluster version; otherwise the newest
#include <algorithm>
#include <string>

#include "consensus/base/text.h"
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/shards/world.h"

int main(int argc, char** argv) {
  using namespace quorate;                    // NOLINT
  using namespace quorate::shard_simulation;  // NOLINT
  const Mix* chosen = nullptr;
  cluster::ClusterVersion version = cluster::kNewestClusterVersion;
  kit::Simulation simulation{.names = kCountNames, .repeat = "make sim NAME=shards"};
  simulation.options = " [--mix NAME] [--version N]";
  simulation.run = [&](uint64_t seed, bool is_verbose) {
    Scheduler scheduler(seed, is_verbose);
    World world(scheduler, chosen != nullptr ? *chosen : all_mixes()[seed % all_mixes().size()],
                version);
    world.run();
    return kit::Outcome{world.setting(),
                        scheduler.violation(),
                        scheduler.time_trace(),
                        scheduler.events_scheduled(),
                        {scheduler.counts().begin(), scheduler.counts().end()},
                        scheduler.cases()};
  };
  simulation.take = [&](std::string_view option, const char* value, bool& took_value) {
    if (option == "--version" && value != nullptr) {
      version = base::parse_integer<cluster::ClusterVersion>(value).value_or(0);
      return took_value = version >= 3 && version <= cluster::kNewestClusterVersion;
    }
    if (option != "--mix" || value == nullptr) return false;
    const auto found = std::ranges::find(all_mixes(), value, &Mix::name);
    chosen = found != all_mixes().end() ? &*found : &mix_of_modes();
    if (value == mix_of_tampering().name) chosen = &mix_of_tampering();
    if (value == mix_of_recoveries().name) chosen = &mix_of_recoveries();
    if (value == mix_of_deadly_requests().name) chosen = &mix_of_deadly_requests();
    if (value == mix_of_power_failures().name) chosen = &mix_of_power_failures();
    if (value == mix_of_copies().name) chosen = &mix_of_copies();
    if (chosen->name != value) return false;
    simulation.repeat += " MIX=" + std::string(value);
    return took_value = true;
  };
  return kit::SeedRunner(simulation).run(argc, argv);
}
