// LatchedScript: the unlock script of newer Redisson releases, in a quorum pool.
//
// Its last key is a latch, "redisson_unlock_latch:{lock}:request". The script reads the latch first
// and stores its result there, so that an unlock that is sent again does not count twice. A
// quorum pool changes one key at a time, so this takes three operations:
//
//   GET latch ─► the script, on the lock alone ─► SET latch, if the script has asked for that
//
// The operations are not atomic: if the proxy dies before the third, a repeated unlock runs again.
// The class does no I/O. The relay submits command() until on_reply() returns the client's reply.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"

namespace quorate::redis {

class LatchedScript {
 public:
  static bool has_latch(std::span<const std::string_view> keys);
  /// Returns the error for the client, without '-', if the script is refused. REQUIRES:
  /// has_latch().
  std::optional<std::string> assign(std::string_view body, std::span<const std::string_view> keys,
                                    std::span<const std::string_view> args, std::string_view pool);

  const QuorumCommand& command() const { return step_ == Step::kRun ? script_ : on_latch_; }
  /// Returns the client's reply, or nullopt if another command follows. `reply` is the reply to
  /// command(). Both replies are RESP3.
  std::optional<std::string> on_reply(std::string_view reply);

 private:
  enum class Step : uint8_t { kGet, kRun, kSet };

  Step step_ = Step::kGet;
  std::string latch_;
  QuorumCommand on_latch_;
  QuorumCommand script_;
  std::string reply_;  // the script's reply
};

}  // namespace quorate::redis
