// Lists the keys of one server, counts its strays (strays.h), and optionally deletes them.
//
// A sweep blocks on its own connections, so it must not run on an event loop. Redis gets SCAN and
// UNLINK, one command at a time; memcached gets "lru_crawler metadump" and "delete".
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "consensus/base/time.h"
#include "proxy/control/changes/strays.h"

namespace quorate::control {

struct SweepOrder {
  cluster::Protocol protocol{};
  bool deletes = false;
  uint64_t most_keys = UINT64_MAX;  ///< the sweep ends after about this many keys
  base::Duration timeout{};         ///< time limit of each reply
  /// Returns why the sweep must end now, or an empty text. Called before each deletion, too.
  std::function<std::string()> interruption;
};

struct SweptServer {
  std::string label;
  StrayCount counts;
  bool is_partial = false;  ///< true if the server has more keys than `most_keys`
  std::string problem;      ///< why the sweep failed; `counts` is then incomplete
};

/// Returns, for each finder, why nothing may be deleted on its server: the server is also one of
/// `others`, or that cannot be ruled out. A Redis is known by its run_id. A memcached has no
/// identity, so it gets an item with a random key for a moment, and every address is asked for that
/// item.
std::vector<std::string> find_aliases(const std::vector<StrayFinder>& finders,
                                      const std::vector<ServerInUse>& others,
                                      const SweepOrder& order);

/// Deletes nothing on a server that has, by its mark or its keys, the data of another server.
SweptServer sweep_strays(const StrayFinder& finder, const SweepOrder& order);

}  // namespace quorate::control
