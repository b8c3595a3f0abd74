// Lists the keys of one server, counts its orphans (orphans.h), and optionally deletes them.
//
// A sweep blocks on its own connections, so it must not run on an event loop. Redis gets SCAN and
// UNLINK, one command at a time; memcached gets "lru_crawler metadump" and "delete".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "proxy/control/orphans/orphans.h"

namespace quorate::control {

struct SweepOptions {
  cluster::Protocol protocol{};
  bool deletes = false;
  uint64_t max_keys = UINT64_MAX;     ///< the sweep ends after about this many keys
  uint64_t max_orphans = UINT64_MAX;  ///< or when it has found this many orphans
  /// 0 for no limit. Only for Redis: a memcached holds locks while its listing waits.
  uint64_t keys_per_second = 0;
  base::Duration timeout{};  ///< time limit of each reply
  /// Returns why the sweep must end now, or nullopt. Called before each deletion, too, and
  /// on any thread.
  std::function<std::optional<std::string>()> interruption;
  /// Redis: a later migration ends a connection of this name, so a frozen sweep cannot delete the
  /// keys that it brings. May be empty.
  std::string connection_name{};
  std::string client_command = "CLIENT";  ///< differs after `rename-command`
  /// Redis: this PUBLISH precedes each deletion, so that a proxy with an older ring passes no
  /// event of it on. May be empty.
  std::vector<std::string> marker{};
};

struct SweptServer {
  std::string label;
  OrphanCount counts;
  bool is_partial = false;  ///< true if the sweep has ended at one of its limits
  std::string problem;      ///< why the sweep failed; `counts` is then incomplete
  std::string databases{};  ///< see OrphanFinder::describe_databases(); may be empty
};

/// Returns, for each finder, why nothing may be deleted on its server: the server is also one of
/// `others`, or that cannot be ruled out. A Redis is known by its run_id. A memcached is known by
/// its pid and its start. If another address shows the same, an item with a random key decides.
std::vector<std::optional<std::string>> find_aliases(const std::vector<OrphanFinder>& finders,
                                                     const std::vector<ServerInUse>& others,
                                                     const SweepOptions& order);

/// Works like find_aliases() for memcached, but an address of `in_use` that is down counts as
/// another server. A pool that only other proxies serve is asked without a login.
std::vector<std::optional<std::string>> find_cache_aliases(
    const std::vector<const relay::BackendPlan*>& servers, const std::vector<ServerInUse>& in_use,
    std::function<std::optional<std::string>()> interruption);

/// Deletes nothing on a server that has, by its mark or its keys, the data of another server.
SweptServer sweep_orphans(const OrphanFinder& finder, const SweepOptions& order);

/// Returns the change that records a sweep of all servers of the pool. Returns nullopt if the map
/// awaits no count, has this count already, or if a server that was not searched may have orphans.
std::optional<cluster::NoteOrphans> note_of_sweep(const cluster::Pool& pool,
                                                  const std::vector<SweptServer>& servers,
                                                  bool has_deleted);

}  // namespace quorate::control
