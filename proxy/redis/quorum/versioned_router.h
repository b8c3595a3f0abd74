// VersionedRouter: passes a command of a versioned pool to its family. An unsupported command is
// refused before anything is sent, with an error that names the consistency mode.
#pragma once

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/versioned_blocking.h"
#include "proxy/redis/quorum/versioned_commands.h"
#include "proxy/redis/quorum/versioned_scripts.h"
#include "proxy/redis/quorum/versioned_transactions.h"
#include "proxy/redis/router.h"

namespace quorate::redis {

class VersionedRouter {
 public:
  VersionedRouter(Core& relay, OwnReplies& replies, VersionedCommands& versioned,
                  VersionedTransactions& versioned_transactions,
                  VersionedScripts& versioned_scripts, VersionedBlocking& versioned_blocking,
                  Router& router)
      : relay_(relay),
        replies_(replies),
        versioned_(versioned),
        versioned_transactions_(versioned_transactions),
        versioned_scripts_(versioned_scripts),
        versioned_blocking_(versioned_blocking),
        router_(router) {}

  Progress route(const Command& command);

 private:
  /// Routes a command about the connection or a channel as in any other pool. No replica stores
  /// such state.
  Progress route_local(const Command& command);

  Core& relay_;
  OwnReplies& replies_;
  VersionedCommands& versioned_;
  VersionedTransactions& versioned_transactions_;
  VersionedScripts& versioned_scripts_;
  VersionedBlocking& versioned_blocking_;
  Router& router_;
};

}  // namespace quorate::redis
