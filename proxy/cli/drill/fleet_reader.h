// Reads the fleet from the admin ports: what a plan needs, and where canaries can connect.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/cli/pool_listeners.h"
#include "proxy/cli/pool_ring.h"
#include "proxy/drill/plan/fleet_snapshot.h"

namespace quorate::cli {

struct FleetInfo {
  drill::FleetSnapshot fleet;
  std::string running;          ///< words for the drill that runs; or empty
  std::vector<PoolRing> rings;  ///< a pool with discovery has none
  /// For each pool, one listener of each proxy that this machine can reach.
  std::map<std::string, std::vector<PoolListener>> listeners;
  std::vector<std::string> warnings;  ///< about proxies that cannot be used
};

/// Returns the fleet as the first proxy sees it that hears the cluster's leader. Waits a few
/// seconds for an election, and for a cluster version that allows drills.
DrillResult<FleetInfo> read_fleet_info(const AdminPorts& ports);
/// Returns only the states of proxies and backends, without the keys. That is much cheaper.
DrillResult<drill::FleetSnapshot> read_fleet_health(const AdminPorts& ports);

/// Returns the address at which this machine reaches `listen`, a listener of the proxy whose admin
/// port is at `admin`. Returns an empty string if there is none.
std::string reachable_address(const std::string& listen, const std::string& admin, bool is_here);

}  // namespace quorate::cli
