// ItemRoutes: the two rings of a memcached pool whose items migrate, as the workers know them. The
// control thread builds them for MigrationPlan::items. See docs/internals/migration-memcached.md.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/cluster/topology.h"
#include "consensus/ring/placement.h"

namespace quorate::relay {

struct ItemRoutes {
  struct Ring {
    ring::Placement placement;
    std::vector<cluster::BackendId> nodes;  ///< the server, or the primary, of each node

    cluster::BackendId owner(std::string_view key) const {
      base::Random unused(0);  // a pool that migrates has no random distribution
      return nodes[placement.owner(key, unused)];
    }
  };

  Ring from;
  Ring to;
  bool is_cut_over = false;  ///< this proxy's clients use `to`
  /// The value of the copy mark (memcached/shards/marks.h) under which workers copy, or 0.
  uint32_t attempt = 0;
};

}  // namespace quorate::relay
