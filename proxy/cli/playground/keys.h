// The keys of the playground: which processes a key kills or cuts off. Pure.
//
// The servers keep their data only in memory. So a key is refused if the replicated pool or the
// cluster would lose its majority: at most one zone of servers, and one proxy, may be away.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/playground/scene.h"

namespace quorate::cli::playground {

struct Blow {
  std::vector<size_t> kills;       ///< indexes into Scene::actors
  std::optional<size_t> cuts_off;  ///< the proxy that the other proxies no longer hear
  std::string text;                ///< says what happens, or why nothing happens

  bool is_refused() const { return kills.empty() && !cuts_off; }
};

/// Returns the blow of the key 'k', 'p', 'z' or 'n'. `turn` counts the earlier blows, so that the
/// victims change.
Blow choose_blow(char key, const Scene& scene, size_t turn);

}  // namespace quorate::cli::playground
