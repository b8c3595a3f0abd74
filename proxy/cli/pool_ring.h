// PoolRing: a pool's ring for the `ring` commands. The ring comes from a configuration file, or
// from a running proxy, which has the cluster's current state.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/prefix_rule.h"
#include "consensus/ring/placement.h"
#include "proxy/cli/admin_client.h"

namespace quorate::cli {

struct RingServer {
  std::string name;
  std::string address;
  std::string state;
  std::string place;  ///< the name of its node of the ring, as people see it
};

/// The backends that hold one slot of a quorum pool.
struct SlotHolders {
  std::vector<uint32_t> nodes;
  std::string owner;  ///< the coordinating proxy; empty if none is known
};

struct PoolRing {
  std::string name;
  std::optional<uint64_t> epoch;  ///< not set for a ring from a file
  ring::PlacementSpec spec;
  std::vector<ring::RingNode> nodes;
  std::vector<RingServer> servers;  ///< the server of each node
  ring::Placement placement;
  uint32_t replicas = 1;           ///< copies of each key
  std::vector<SlotHolders> slots;  ///< kSlots entries in a quorum pool, otherwise empty
  std::vector<cluster::PrefixRule> prefixes;

  /// Returns the slot of a key. REQUIRES: replicas > 1.
  uint16_t slot_of(const std::string& key) const;
  /// Returns the nodes that hold a key. The list is empty if none does, or placement is random.
  std::vector<uint32_t> holders(const std::string& key) const;
};

/// The source of the rings: `config_file` if it is set, otherwise the proxy at `admin`.
struct RingSource {
  std::string config_file;
  std::string admin = kDefaultAdmin;
  std::string pool;  ///< empty for all pools
};

/// Returns at least one ring.
OrExitCode<std::vector<PoolRing>> load_rings(const RingSource& source, std::ostream& err);

}  // namespace quorate::cli
