// CrossPoolListings: KEYS and SCAN with a pattern that may match keys of other pools. The reply has
// exactly the keys that the client can reach: a pool's other keys are left out.
//
// A *source* is a backend, or a whole quorum pool. KEYS asks all sources at once, and SCAN asks
// one after the other. Sources are numbered by the rules and the rings, so that every proxy
// understands a cursor:
//
//   a backend          bits 43..: 1 + the source    32..42: the server's tag    0..31: its cursor
//
//   a quorum pool   bit 62: 1    54..61: the source    1..53: its cursor    0: 1
//
// After a failover the tag differs, and the source is scanned from its start. Once a migration has
// paused one of the pools, another tag restarts the whole SCAN. The lowest bit reveals a client
// that has rounded a long cursor to a floating point number.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/prefixes/target_pools.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

class CrossPoolListings {
 public:
  CrossPoolListings(Core& relay, QuorumDriver& quorum_driver, OwnReplies& replies,
                    Databases& databases)
      : relay_(relay), quorum_driver_(quorum_driver), replies_(replies), databases_(databases) {}

  /// Returns true for KEYS or SCAN, unless `listener_pool` has every key that may match.
  static bool applies(const PoolPlan& listener_pool, const Command& command);
  /// Starts the command. It runs after the client's earlier commands, and before its later ones.
  DispatchResult send(const Command& command);
  /// Appends the reply of a join of kind kListing.
  static void render(const Core& relay, const Session& session, const Join& join, std::string& out);

 private:
  struct Source {
    cluster::PoolId pool{};
    cluster::BackendId backend{};  ///< of a quorum pool: any backend
    uint32_t number = 0;
    bool is_quorum = false;
    link::Link* link = nullptr;
  };

  /// Returns the sources of the `wanted` pools, ascending by number.
  std::vector<Source> sources_of(const Session& session,
                                 const std::vector<TargetPool>& wanted) const;
  DispatchResult scan(const Command& command, std::vector<Source> sources);
  /// Sends `words` to each source. `end_cursor` is the cursor that follows the end of a SCAN's
  /// source.
  DispatchResult ask(const Command& command, Arguments words, std::vector<Source>& sources,
                     uint64_t end_cursor);

  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  Databases& databases_;
};

}  // namespace quorate::redis
