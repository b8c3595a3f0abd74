// BlockedCommand: the state of a blocking command between two steps. Such a command either waits on
// several backends in turn (BLPOP with keys on different backends, WAIT) or is retried until it
// succeeds (pops in a replicated pool). The steps are in proxy/redis. A command that waits on a
// single backend needs no such state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "backends/redis/replicated_command.h"
#include "consensus/base/time.h"

namespace quorate::session {

struct BlockedCommand {
  enum class Unblock : uint8_t { kNo, kTimeout, kError };

  /// Consecutive keys that one request may name together. For WAIT: a backend and no keys.
  struct Run {
    uint32_t backend = 0;
    uint32_t group = 0;          ///< PoolPlan::group_of() of every key
    std::vector<uint32_t> keys;  ///< indexes into `words`
  };

  std::vector<std::string> words;  ///< the command
  std::vector<Run> runs;
  uint32_t slot = 0;
  bool is_silent = false;     ///< CLIENT REPLY OFF
  bool is_wait = false;       ///< WAIT
  size_t next = 0;            ///< the next run to poll; after the last run, the command blocks
  size_t turn = 0;            ///< selects the run to block on, round robin
  base::Instant deadline{};   ///< the client's timeout; kNever if there is none
  std::string refusal;        ///< the backend's error when the command was queued there
  int64_t least = INT64_MAX;  ///< WAIT: the lowest replica count of all backends
  Unblock unblock = Unblock::kNo;

  // Replicated pools only.
  std::vector<redis::ReplicatedCommand> pops;  ///< one pop per key, in the client's order
  bool is_asked = false;                       ///< pops[next] is in flight
  base::Instant again_at{};                    ///< the earliest time to try pops[next]
};

}  // namespace quorate::session
