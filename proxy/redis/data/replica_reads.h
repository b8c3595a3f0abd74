// ReplicaReads: reads in a pool with reads = "replica". A read goes to an available replica of the
// key's primary, and otherwise to the primary. Each client keeps to one replica, so that the client
// does not see an older state after a newer state without need.
//
// With reads = "nearest" the order is: a replica in the proxy's zone, the primary, any replica.
//
// Transactions, blocking commands, split commands and keyspace commands go to the primaries.
#pragma once

#include <span>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/forwarder.h"

namespace quorate::redis {

class ReplicaReads {
 public:
  ReplicaReads(Core& relay, OwnReplies& replies, Forwarder& forwarder)
      : relay_(relay), replies_(replies), forwarder_(forwarder) {}

  /// Returns true if a replica may answer the command.
  bool applies(const Command& command) const;
  /// REQUIRES: applies(command).
  DispatchResult send(const Command& command);

 private:
  bool reads_only(const Command& command) const;
  /// Returns a usable replica in `zone`, or nullptr. An empty `zone` stands for all zones.
  link::Backend* find_replica(const Session& session, std::span<const cluster::BackendId> replicas,
                              std::string_view zone) const;
  /// Returns false if the server is ejected, or if its connection has just failed.
  bool is_usable(const Session& session, link::Backend& server) const;

  Core& relay_;
  OwnReplies& replies_;
  Forwarder& forwarder_;
};

}  // namespace quorate::redis
