// TransactionBuilder: collects the commands of MULTI … EXEC into one QuorumCommand. A session of a
// quorum pool has one while its transaction is open.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"

namespace quorate::redis {

class TransactionBuilder {
 public:
  TransactionBuilder();

  /// Works like QuorumCommand::assign(), but appends the command.
  std::optional<std::string> add(const wire::CommandSpec& spec,
                                 std::span<const std::string_view> args, std::string_view pool);
  /// Ends the transaction, and may be called again. Returns the error if it is too large. It
  /// becomes a read if it watches nothing and only reads. On one key, at most one of its commands
  /// may then need the value (MULTI, PTTL k, GET k, EXEC). Any other transaction is a write.
  std::optional<std::string> end(std::span<const WatchedKey> watched, std::string_view pool);

  const QuorumCommand& command() const { return exec_; }

 private:
  QuorumCommand exec_;
};

}  // namespace quorate::redis
