// The keys of the playground: which processes a key kills or cuts off. Pure.
//
// The servers keep their data only in memory. So a key is refused if the quorum pool or the cluster
// would lose its majority: at most one zone of servers, and one proxy, may be down.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

struct Disruption {
  std::vector<size_t> kills;       ///< indexes into Scene::instances
  std::optional<size_t> cuts_off;  ///< the proxy that the other proxies no longer hear
  std::string text;                ///< says what happens, or why nothing happens

  bool is_refused() const { return kills.empty() && !cuts_off; }
};

/// Returns the disruption of the key 'k', 'p', 'z' or 'n'. `turn` counts the earlier disruptions,
/// so that the victims change.
Disruption choose_disruption(char key, const Scene& scene, size_t turn);

}  // namespace quorate::cli::playground
