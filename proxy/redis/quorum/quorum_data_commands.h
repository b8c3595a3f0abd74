// QuorumDataCommands: the data commands of a quorum pool. A command becomes one operation of the
// worker's coordinator, or one operation for each of its keys.
#pragma once

#include <string>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

class QuorumDataCommands {
 public:
  QuorumDataCommands(Core& relay, QuorumDriver& quorum_driver, OwnReplies& replies)
      : relay_(relay), quorum_driver_(quorum_driver), replies_(replies) {}

  /// Submits a command as one operation, or refuses the command.
  DispatchResult submit(const Command& command);
  /// Submits `operation`, and frees its memory if it is large.
  DispatchResult submit_operation(Session& session, QuorumCommand& operation);
  /// Submits MGET, DEL, EXISTS, UNLINK or TOUCH. The operation on each key is linearizable; the
  /// whole command is not.
  DispatchResult split(const Command& command);
  /// Starts a command about all keys. It runs after the client's earlier commands, and before its
  /// later commands.
  DispatchResult list(const Command& command);
  /// Appends the reply of a command that split() has submitted.
  static void render(const Session& session, const Join& join, std::string& out);
  /// Returns true if a key of the command has the prefix that the proxies reserve for themselves.
  static bool names_reserved_key(const Command& command);

 private:
  /// The approximate memory for each key of a split command, until all keys are answered.
  static constexpr size_t kBytesOfPart = 100;

  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  QuorumCommand quorum_command_;  // reused for each command
};

}  // namespace quorate::redis
