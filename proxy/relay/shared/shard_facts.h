// ShardFacts: what QUORATE STATUS says about shards. The control thread makes the value anew as the
// lag changes, and the workers only read it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/topology.h"
#include "consensus/failover/report.h"

namespace quorate::relay {

struct ShardFacts {
  struct Server {
    std::string shard;
    std::string role;
    std::optional<failover::Lag> lag;
  };
  struct Pool {
    std::vector<std::string> warnings;
    uint64_t failovers = 0;
    std::string last_loss;  ///< what the newest failover has lost, or empty
  };

  std::map<cluster::BackendSerial, Server> servers;
  std::map<std::string, Pool> pools;  ///< only pools with shards
};

}  // namespace quorate::relay
