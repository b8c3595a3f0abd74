// The id of a connection means nothing at another server process. After an unnoticed restart, or
// with several processes behind one address, another client has it there. So a request may name an
// id only on a link that has the same run_id. The handshake of a pinned link asks for the run_id. A
// main link asks before its first such request.
#pragma once

#include <cstdint>
#include <string_view>

#include "backends/link/link.h"
#include "backends/redis/handshake.h"

namespace quorate::redis {

enum class IdCheck : uint8_t {
  kValid,
  kNeedsRunId,    ///< send kAskForRunId, and give the reply to learn_run_id()
  kOtherProcess,  ///< the links reach different processes
  kUnknown,       ///< the server has not told the pinned link its id or the run_id
};

inline constexpr std::string_view kAskForRunId = "*2\r\n$4\r\nINFO\r\n$6\r\nServer\r\n";

/// Returns whether a request on `link` may name the id of `pin`.
inline IdCheck check_id(const link::Link& pin, const link::Link& link) {
  if (pin.redis.client_id == 0 || pin.redis.run_id.empty()) return IdCheck::kUnknown;
  if (link.redis.run_id.empty()) return IdCheck::kNeedsRunId;
  return link.redis.run_id == pin.redis.run_id ? IdCheck::kValid : IdCheck::kOtherProcess;
}

/// Returns false if the reply has no run_id.
inline bool learn_run_id(link::Link& link, std::string_view reply) {
  const link::GreetingVerdict verdict = judge_greeting_reply(link.flavor(), reply, "");
  if (!verdict.run_id.empty()) link.redis.run_id = verdict.run_id;
  return !verdict.run_id.empty();
}

}  // namespace quorate::redis
