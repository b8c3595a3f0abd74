// The program `shards_simulation`: the production failover, cluster map and ack tracker among
// failing Redis servers, former leaders and proxies with old plans. See ../kit/seeds.h for its
// options.
//
//   --mix NAME     a named mix of faults (mix.h); otherwise the seed draws its own
//   --version N    the cluster version; otherwise the newest
//   --search ...   bounded model checking instead of seeds (search.h)
#include <algorithm>
#include <string>

#include "consensus/base/text.h"
#include "tests/simulation/kit/seeds.h"
#include "tests/simulation/shards/search.h"
#include "tests/simulation/shards/world.h"

int main(int argc, char** argv) {
  using namespace quorate;                    // NOLINT
  using namespace quorate::shard_simulation;  // NOLINT
  if (argc > 1 && argv[1] == std::string_view("--search")) return search({argv + 2, argv + argc});
  const Mix* chosen = nullptr;
  cluster::ClusterVersion version = cluster::kNewestClusterVersion;
  kit::Simulation simulation{.names = kCountNames, .repeat = "make sim NAME=shards"};
  simulation.options = " [--mix NAME] [--version N]";
  simulation.run = [&](uint64_t seed, bool is_verbose) {
    Scheduler scheduler(seed, is_verbose);
    const Mix mix = chosen != nullptr ? *chosen : draw_mix(seed, version < 4);
    World world(scheduler, mix, version);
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
    const auto found = std::ranges::find(named_mixes(), value, &Mix::name);
    if (found == named_mixes().end()) return false;
    chosen = &*found;
    simulation.repeat += " MIX=" + std::string(value);
    return took_value = true;
  };
  return kit::SeedRunner(simulation).run(argc, argv);
}
