// RecordedTraffic: what the real clients of one pool have seen since a drill began. The drill's own
// connections are left out. A plain value, because it goes from the workers to the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backends/link/counters.h"
#include "consensus/cluster/topology.h"

namespace quorate::relay {

/// The connections from one host that have the same name, open or closed. They count as one client,
/// because a client that is hit often connects again.
struct AffectedClient {
  std::string address;   ///< of the connection that was hit last
  std::string name;      ///< from CLIENT SETNAME, cut short; hostile
  uint64_t errors = 0;   ///< commands that certainly failed, by the fleet's fault
  uint64_t unknown = 0;  ///< commands with an unknown outcome
  uint64_t waited = 0;   ///< commands that took kClientPause (traffic_recorder.h) or longer
  uint64_t longest_us = 0;

  bool is_hit_worse_than(const AffectedClient& other) const;
};

struct RecordedTraffic {
  static constexpr size_t kWorstClients = 10;

  uint64_t commands = 0;  ///< that have ended, well or badly
  link::Failures failures{};
  link::FineHistogram latency;  ///< without blocking commands, as the two times below
  uint64_t longest_us = 0;      ///< the longest wait that has ended since the previous question
  uint64_t waiting_us = 0;      ///< the longest wait that has not ended yet
  std::vector<AffectedClient> clients;  ///< at most kWorstClients, the worst first

  /// Returns the commands that certainly failed, by the fleet's fault.
  uint64_t errors() const { return link::fleet_failures(failures) - unknown(); }
  uint64_t unknown() const { return link::unknown_failures(failures); }

  /// Adds what another worker has seen.
  RecordedTraffic& operator+=(const RecordedTraffic& more);
  /// Sorts `clients`, and drops all but the worst.
  void keep_worst_clients();
};

using RecordedPools = std::map<cluster::PoolId, RecordedTraffic>;

}  // namespace quorate::relay
