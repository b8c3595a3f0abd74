// The parameters that a seed selects: the numbers of processes and the enabled faults. Virtual
// time, randomness and the trace come from the Raft simulation's World.
#pragma once

#include <string>
#include <vector>

#include "consensus/group/options.h"
#include "tests/simulation/group/counts.h"
#include "tests/simulation/raft/network.h"
#include "tests/simulation/raft/world.h"

namespace quorate::group_simulation {

using base::Duration;
using base::Instant;
using raft::Index;
using raft::MemberId;
using simulation::digest;
using simulation::ms;
using simulation::us;
using simulation::Violation;

struct Setting {
  uint32_t voters = 3;
  uint32_t observers = 4;
  uint32_t backends = 5;
  /// One fault at a time on a healthy network, with limits on the reaction times.
  bool calm = false;
  /// Nothing but a few changes, and very many observers.
  bool crowd = false;

  simulation::Profile network;
  bool kills = false;
  bool site_failures = false;  ///< all voters and observers lose power at once
  bool pauses = false;
  bool partitions = false;
  bool line_cuts = false;
  bool backend_faults = true;
  bool backend_cuts = false;
  bool observer_kills = false;
  bool membership = false;
  bool transfers = false;
  bool releases = false;        ///< proxies of several releases, which are upgraded and downgraded
  bool forces_version = false;  ///< an operator asks for the newest cluster version
  Duration fault_interval = ms(150);
  Duration request_interval = ms(40);
  Duration fault_time = ms(6000);
  Duration disk_latency = us(300);
  uint32_t clock_ppm = 1000;

  cluster::DetectionSpec detection;
  cluster::OnEject on_eject = cluster::OnEject::kKeep;
  uint32_t min_up = 1;
  uint32_t zones = 0;
  uint32_t spares = 0;
  group::Options options;
};

/// Returns the programs that a proxy may run: two releases for each supported cluster version.
/// The last one is the newest release.
const std::vector<cluster::Program>& programs();
inline const cluster::Program& newest_program() { return programs().back(); }

Setting draw_setting(base::Random& random, uint64_t seed);
Setting crowd_setting(uint32_t observers);
std::string describe(const Setting& setting);

/// The world of the Raft simulation, with this layer's counts beside the network's.
struct World : simulation::World {
  using simulation::World::World;
  Counts counted;
};

}  // namespace quorate::group_simulation
