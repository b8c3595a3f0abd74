// QuorumRouter: passes a command of a quorum pool to its family. An unsupported command is
// refused before anything is sent, with an error that names the consistency mode.
#pragma once

#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_data_commands.h"
#include "proxy/redis/quorum/quorum_scripts.h"
#include "proxy/redis/quorum/quorum_transactions.h"
#include "proxy/redis/router.h"

namespace quorate::redis {

struct QuorumRouterDependencies {
  Core& relay_;
  OwnReplies& replies_;
  QuorumDataCommands& quorum_commands_;
  QuorumTransactions& quorum_transactions_;
  QuorumScripts& quorum_scripts_;
  Blocking& blocking_;
  Router& router_;
};

class QuorumRouter : QuorumRouterDependencies {
 public:
  explicit QuorumRouter(const QuorumRouterDependencies& dependencies)
      : QuorumRouterDependencies(dependencies) {}

  DispatchResult route(const Command& command);
};

}  // namespace quorate::redis
