// MessageWriter: publishes a message of a quorum pool on all servers that take it, with an id by
// which workers recognize its copies (redis/pushes/quorum_feeds.h). PublishCommands and
// Publications have one each.
//
// Invariant: a message goes to a majority of the pool's servers, or to none.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/messages/message_id.h"

namespace quorate::redis {

/// Returns true if the pool's messages go to all servers. Before cluster version 3, they go to one.
inline bool copies_messages(const Core& relay, const PoolPlan& pool) {
  return pool.is_quorum() && relay.pools.plan().cluster_version >= 3;
}

inline size_t majority_of_servers(const PoolPlan& pool) { return pool.nodes.size() / 2 + 1; }

class MessageWriter {
 public:
  explicit MessageWriter(Core& relay) : relay_(relay) {}

  /// Returns the number of copies that were sent, or 0 if no majority takes one now. `command` is
  /// PUBLISH or SPUBLISH. `receiver` gets the replies, with `owner` in their Pending.
  size_t send(const PoolPlan& pool, std::string_view command, std::string_view channel,
              std::string_view payload, const Receiver& receiver, base::SlabId owner);

 private:
  Core& relay_;
  MessageId last_;
  // Scratch buffers.
  std::vector<link::Link*> links_;
  std::string id_;
  std::string bytes_;
};

}  // namespace quorate::redis
