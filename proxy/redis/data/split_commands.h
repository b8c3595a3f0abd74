// SplitCommands: MGET, MSET, DEL and other commands whose keys may belong to several backends. Each
// backend gets one command with its own keys, in the client's order, and the replies are joined. In
// a Redis Cluster, each hash slot gets one command.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/route_class.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

class SplitCommands {
 public:
  SplitCommands(Core& relay, Invalidations& invalidations, Databases& databases,
                Forwarder& forwarder)
      : relay_(relay),
        invalidations_(invalidations),
        databases_(databases),
        forwarder_(forwarder) {}

  /// `step` is the number of arguments for each key: 2 for MSET, otherwise 1.
  Progress send(const Command& command, wire::Route route, uint32_t step);

 private:
  struct Part {
    link::Backend* backend;
    link::Link* link;
    uint32_t keys;   // the number of keys
    uint32_t group;  // PoolPlan::group_of() of these keys
  };

  /// Fills parts_ and owners_.
  void group_keys(PoolRuntime& pool, Arguments arguments, uint32_t step);
  /// Sends the parts to a Redis Cluster. Several parts may share a link, so each part is appended
  /// whole.
  Progress send_by_slot(const Command& command, wire::Route route, uint32_t step,
                        std::string_view name_element);
  Join& open_join(const Command& command, wire::ReplyJoin how);

  Core& relay_;
  Invalidations& invalidations_;
  Databases& databases_;
  Forwarder& forwarder_;
  std::vector<Part> parts_;
  std::vector<uint32_t> owners_;       // the part of each key
  std::vector<uint32_t> fragment_of_;  // the part of each backend, or of each hash slot
  std::string text_;                   // scratch buffer
};

}  // namespace quorate::redis
