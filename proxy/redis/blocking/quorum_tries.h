// QuorumTries: the tries of Pops in a quorum pool. Each key is tried as one operation, so a read of
// several streams returns only the first stream that has entries. The ID "$" is resolved once,
// before the first try.
//
// Two tries would write although they get nothing, so a read goes first. BLMOVE between two keys is
// a transaction, which locks both. XREADGROUP gives the stream a new version, which would wake its
// other readers.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/quorum/client_operations.h"

namespace quorate::redis {

class QuorumTries {
 public:
  QuorumTries(Core& relay, ClientOperations& operations, BlockingRounds& rounds)
      : relay_(relay), operations_(operations), rounds_(rounds) {}

  /// Returns the command's error, or gives `blocked` its keys and their tries.
  std::optional<std::string> prepare(const Command& command, session::BlockedCommand& blocked);
  /// Returns false if there is no room for the try of the session's next key.
  bool send(Session& session);
  void on_reply(Session& session, bool got_nothing, std::string_view reply);

 private:
  /// Replaces "$" by the stream's last ID. Without an ID, `reply` ends the command.
  void read_from(Session& session, std::optional<std::string_view> id, std::string_view reply);

  Core& relay_;
  ClientOperations& operations_;
  BlockingRounds& rounds_;
  QuorumCommand quorum_command_;  // reused for each command
};

}  // namespace quorate::redis
