// SplitCommands: MGET, MSET, DEL and other commands whose keys may belong to several backends. Each
// backend gets one command with its own keys, in the client's order, and the replies are joined. In
// a Redis Cluster, each hash slot gets one command.
#pragma once

#include <string>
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
  DispatchResult send(const Command& command, wire::Route route, uint32_t step);
  /// Like send(), for a command of `count` arguments of which only the name is framed.
  DispatchResult send_unframed(const Command& command, wire::Route route, uint32_t step,
                               size_t count);

 private:
  struct Part {
    link::Backend* backend;
    link::Link* link;
    uint32_t keys;   // the number of keys
    uint32_t group;  // PoolPlan::group_of() of these keys
  };

  // `Keys` reads the command's keys in order; split_commands.cpp has its two forms.
  template <class Keys>
  DispatchResult split(const Command& command, wire::Route route, uint32_t step, const Keys& keys);
  /// Fills parts_ and owners_.
  template <class Keys>
  void group_keys(PoolRuntime& pool, Keys keys);
  /// Calls `append(part, bytes)` with the elements of all keys, in order.
  template <class Keys, class Append>
  void copy_keys(Keys keys, const char* first, Append&& append) const;
  Join& open_join(const Command& command, wire::ReplyJoin how);

  Core& relay_;
  Invalidations& invalidations_;
  Databases& databases_;
  Forwarder& forwarder_;
  std::vector<Part> parts_;
  std::vector<uint16_t> owners_;       // the part of each key
  std::vector<uint32_t> fragment_of_;  // the part of each backend, or of each hash slot
  std::string text_;                   // scratch buffer
};

}  // namespace quorate::redis
