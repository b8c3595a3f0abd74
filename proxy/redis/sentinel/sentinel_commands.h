// SentinelCommands: the commands that clients send to a Sentinel. A Sentinel port (sentinel_listen)
// has only these commands. With emulate_sentinel, the data ports have them, too.
//
// A Sentinel has a login of its own, or none. So RedisDialect asks this class before the Dispatcher
// checks the user. No command here reaches a backend.
#pragma once

#include <string>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_questions.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/sentinel/sentinel_events.h"
#include "proxy/redis/sentinel/sentinel_view.h"

namespace quorate::redis {

class SentinelCommands {
 public:
  SentinelCommands(Core& relay, OwnReplies& replies, PoolServer& server, const Users& users,
                   ClientQuestions& questions)
      : relay_(relay),
        replies_(replies),
        server_(server),
        users_(users),
        questions_(questions),
        events_(relay, replies) {}

  bool is_needed() const { return events_.has_pools(); }
  /// Returns nothing if the command is for the pool, and not for the Sentinel.
  Stop run(Session& session, const wire::CommandLookup& lookup, Arguments arguments);

 private:
  /// Returns nothing for a command that this class does not answer.
  Stop answer(Session& session, const wire::CommandLookup& lookup, Arguments arguments);
  /// Answers what libraries send on every connection, for a client without access to data.
  Stop run_without_user(Session& session, Arguments arguments);
  DispatchResult run_subcommand(Session& session, Arguments arguments);
  /// Returns the reply to SENTINEL with these further words.
  std::string reply_to(const Session& session, const std::vector<std::string>& words) const;
  std::string info_text(const Session& session) const;
  /// Returns the pools that the session's listener answers for.
  std::vector<const PoolPlan*> pools_of(const Session& session) const;

  Core& relay_;
  OwnReplies& replies_;
  PoolServer& server_;
  const Users& users_;
  ClientQuestions& questions_;
  SentinelEvents events_;
};

}  // namespace quorate::redis
