// Suspects: which of the scripts on a silent connection keeps the server busy. Pure.
//
// A server sends nothing on a connection while it runs that connection's script, not even the
// replies to the commands that it has read together with the script. So the first unanswered script
// need not be the one that runs. The *candidates* are the scripts that were sent at about the same
// time.
//
//   one script of one user              that script
//   one of them was never sent before   that script; it has waited to be the only new one
//   several scripts of one user         only the very calls; if some are rare, only these
//   several users                       only the very calls, and only while the server is busy
//
// Each pattern applies only to the user who has made the call.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <vector>

#include "backends/redis/script_call.h"
#include "consensus/cluster/busy_scripts.h"

namespace quorate::redis {

/// A server is assumed to have begun a connection's first script within this time.
inline constexpr base::Duration kCandidateWindow = std::chrono::milliseconds(50);

struct SentScript {
  ScriptCall call;
  uint32_t position = 0;  ///< Link::popped() while its reply arrives
  base::Instant sent_at{};
  bool is_new_script = false;
  bool is_rare_call = false;
  bool awaits_first_end =
      false;  ///< a reply without an error will be the script's first normal end
};

struct Suspects {
  std::vector<cluster::ScriptPattern> to_refuse;  ///< when the server answers -BUSY
  /// While the server is only silent, the likely retries wait: the calls with the same keys, and
  /// all calls of a new script.
  std::vector<cluster::ScriptPattern> to_delay;
  bool has_new_script = false;
};

/// `unanswered` is in the order of sending, and not empty. `heard` is the connection's last input.
Suspects suspects_among(std::span<const SentScript> unanswered, base::Instant heard);

}  // namespace quorate::redis
