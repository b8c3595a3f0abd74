// LargeCommands: starts a command that is too large for the read buffer (session.large). The
// command streams to its backend if its first arguments name that backend. Otherwise the command is
// collected whole and dispatched as usual.
#pragma once

#include <string_view>

#include "backends/wire/resp_request.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/databases.h"

namespace quorate::redis {

class LargeCommands {
 public:
  LargeCommands(Core& relay, OwnReplies& replies, Databases& databases, Users& users)
      : relay_(relay), replies_(replies), databases_(databases), users_(users) {}

  /// `start` is the framed beginning of the command, and `raw` has the bytes of that beginning.
  Progress begin(Session& session, const wire::Request& start, std::string_view raw);

 private:
  using Sink = session::LargeInput::Sink;

  /// Returns true if the command can only be dispatched when it is whole.
  bool must_collect(const Command& command) const;
  /// Returns nullptr if the first arguments do not determine the backend.
  link::Backend* target_of(const Command& command);
  Progress collect(Session& session, const wire::Request& start, std::string_view raw);
  /// Directs the command's remaining bytes to `sink`.
  void read_rest(Session& session, const wire::Request& start, Sink sink);

  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  Users& users_;
};

}  // namespace quorate::redis
