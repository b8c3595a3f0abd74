// Pops: the blocking pops and stream reads that wait in the proxy (session.blocked). No server
// blocks for them. A *try* is a request that pops without waiting.
//
//   search for a key that may have an element ─► try it ─► search on … ─► sleep ─► search …
//
//                        searches    tries          sleeps in
//   "all"                PopQueues   ShardTries     PopQueues
//   "quorum"             KeySearch   QuorumTries    KeyWaiters
//   several backends     KeySearch   BlockingSteps  KeyWaiters
//
// Only one try is in flight, so a command never pops twice, and an earlier key wins. No round
// begins after the client has left. Only PopQueues serves clients in the order of their arrival.
#pragma once

#include "proxy/redis/blocking/blocking_steps.h"
#include "proxy/redis/blocking/quorum_tries.h"
#include "proxy/redis/blocking/shard_tries.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/data/databases.h"

namespace quorate::redis {

struct PopsDependencies {
  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  BlockingRounds& rounds_;
  KeyWaiters& waiters_;
  KeySearch& search_;
  PopQueues& queues_;
  ShardTries& shard_tries_;
  QuorumTries& quorum_tries_;
  BlockingSteps& polls_;
};

class Pops : PopsDependencies {
 public:
  explicit Pops(const PopsDependencies& dependencies) : PopsDependencies(dependencies) {}

  /// Returns true if a failover must settle the command, and ShardTries can send it. Otherwise a
  /// server reports invalid arguments. REQUIRES: the command has keys.
  bool needs_markers(const Command& command) const;
  /// REQUIRES: the pool is a quorum pool, or the arguments are valid.
  DispatchResult block(const Command& command);
  /// Sends the next try of session.blocked, lets it sleep, or ends it.
  void next(Session& session);

 private:
  KeySearch::Result search_queues(Session& session);
  void send_try(Session& session);
  void sleep(Session& session);
};

}  // namespace quorate::redis
