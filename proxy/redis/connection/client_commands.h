// ClientCommands: parses CLIENT, and answers the subcommands about the client's own connection.
// ClientQuestions runs the subcommands about other clients.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_questions.h"
#include "proxy/redis/connection/tracking_commands.h"
#include "proxy/redis/connection/users.h"

namespace quorate::redis {

class ClientCommands {
 public:
  ClientCommands(Core& relay, OwnReplies& replies, Users& users, TrackingCommands& tracking,
                 ClientQuestions& client_questions)
      : relay_(relay),
        replies_(replies),
        users_(users),
        tracking_(tracking),
        client_questions_(client_questions) {}

  /// Answers a subcommand. For a subcommand that the table lacks, `command.spec` is CLIENT itself.
  Progress run(const Command& command);

 private:
  static constexpr int64_t kLongestPauseMs = int64_t{24} * 3600 * 1000;

  Progress client_reply(const Command& command);
  /// Answers CLIENT SETINFO of Redis 7.2. New client libraries always send it, and a 7.0 server
  /// would refuse it.
  Progress client_setinfo(const Command& command);
  Progress client_list(const Command& command);
  Progress client_kill(const Command& command);
  Progress client_pause(const Command& command);
  Progress client_unblock(const Command& command);

  Core& relay_;
  OwnReplies& replies_;
  Users& users_;
  TrackingCommands& tracking_;
  ClientQuestions& client_questions_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
