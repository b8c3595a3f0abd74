// ClientCommands: parses CLIENT, and answers the subcommands about the client's own connection.
// ClientQuestions runs the subcommands about other clients.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_modes.h"
#include "proxy/redis/connection/client_questions.h"
#include "proxy/redis/connection/tracking_commands.h"
#include "proxy/redis/connection/users.h"

namespace quorate::redis {

struct ClientCommandsDependencies {
  Core& relay_;
  OwnReplies& replies_;
  PoolServer& server_;
  Users& users_;
  ClientModes& modes_;
  TrackingCommands& tracking_;
  ClientQuestions& client_questions_;
};

class ClientCommands : ClientCommandsDependencies {
 public:
  explicit ClientCommands(const ClientCommandsDependencies& dependencies)
      : ClientCommandsDependencies(dependencies) {}

  /// Returns nothing if the call may be judged now. Sets `lookup` to the newer subcommand that the
  /// call names, if the pool's server has it. REQUIRES: the built-in table lacks the subcommand.
  Stop look_up_newer(Session& session, Arguments arguments, wire::CommandLookup& lookup);
  /// Returns nothing if run() may follow, at once or after EXEC. Otherwise the command waits for a
  /// backend or for the session's earlier commands, or is refused.
  Stop prepare(const Command& command);
  /// Answers a subcommand, and never waits.
  DispatchResult run(const Command& command);

 private:
  static constexpr int64_t kLongestPauseMs = int64_t{24} * 3600 * 1000;

  DispatchResult client_reply(const Command& command);
  DispatchResult run_newer(const Command& command);
  DispatchResult client_setinfo(const Command& command);
  DispatchResult client_capa(const Command& command);
  DispatchResult client_kill(const Command& command);
  /// Adds the command's filters to the question, and asks all workers.
  DispatchResult gather_filtered(const Command& command, session::ClientQuestion question);
  DispatchResult client_pause(const Command& command);
  DispatchResult client_unblock(const Command& command);

  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
