// Lists the keys of one server, counts its orphans (orphans.h), and optionally deletes them.
//
// A sweep blocks on its own connections, so it must not run on an event loop. Redis gets SCAN and
// UNLINK, one command at a time; memcached gets "lru_crawler metadump" and "delete".
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "consensus/base/time.h"
#include "proxy/control/changes/orphans.h"

namespace quorate::control {

struct SweepOptions {
  cluster::Protocol protocol{};
  bool deletes = false;
  uint64_t max_keys = UINT64_MAX;  ///< the sweep ends after about this many keys
  base::Duration timeout{};        ///< time limit of each reply
  /// Returns why the sweep must end now, or an empty text. Called before each deletion, too.
  std::function<std::string()> interruption;
};

struct SweptServer {
  std::string label;
  OrphanCount counts;
  bool is_partial = false;  ///< true if the server has more keys than `max_keys`
  std::string problem;      ///< why the sweep failed; `counts` is then incomplete
};

/// Returns, for each finder, why nothing may be deleted on its server: the server is also one of
/// `others`, or that cannot be ruled out. A Redis is known by its run_id. A memcached has no
/// identity, so it gets an item with a random key for a moment, and every address is asked for that
/// item.
std::vector<std::string> find_aliases(const std::vector<OrphanFinder>& finders,
                                      const std::vector<ServerInUse>& others,
                                      const SweepOptions& order);

/// Deletes nothing on a server that has, by its mark or its keys, the data of another server.
SweptServer sweep_orphans(const OrphanFinder& finder, const SweepOptions& order);

}  // namespace quorate::control
