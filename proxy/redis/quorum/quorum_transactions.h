// QuorumTransactions: MULTI, EXEC and WATCH in a quorum pool, over any keys of the pool.
//
//   WATCH a b      One read for each new key. The client's later commands wait for the reply.
//   SET a 1        The proxy holds the command, or refuses it before anything is sent.
//   PING, …        The proxy holds the command, and runs it after EXEC (exec_replies.h).
//   EXEC           The held commands and the watched states become one operation.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/exec_replies.h"
#include "proxy/redis/connection/local_commands.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

struct QuorumTransactionsDependencies {
  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  PausedWrites& paused_writes_;
  LocalCommands& local_;
  ExecReplies& exec_replies_;
};

class QuorumTransactions : QuorumTransactionsDependencies {
 public:
  explicit QuorumTransactions(const QuorumTransactionsDependencies& dependencies)
      : QuorumTransactionsDependencies(dependencies) {}

  /// Returns nothing if the command is no part of a transaction. Otherwise runs or queues the
  /// command.
  Stop intercept(const Command& command);
  /// Appends the reply of WATCH, and stores the states that its reads have found.
  static void on_watched(const Session& session, const Join& join, std::string& out);

 private:
  DispatchResult watch(const Command& command);
  DispatchResult enqueue(const Command& command);
  /// Returns nothing if the command, which the proxy answers, is queued.
  Stop enqueue_own(const Command& command);
  DispatchResult exec(Session& session);
  /// Submits a transaction whose reply the proxy must complete. EXEC is then dispatched again.
  DispatchResult exec_with_own(Session& session);
};

}  // namespace quorate::redis
