#include "proxy/redis/blocking/known_copies.h"

#include <algorithm>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"

namespace quorate::redis {

KnownCopies take_known_copies(Session& session, const PoolPlan& pool) {
  // A client may repeat WAIT until it has its count.
  if (std::exchange(session.has_uncounted_write, false)) session.has_counted_no_copy = true;
  if (session.has_counted_no_copy) return {};
  const int64_t majority = pool.least_replicas / 2 + 1;
  // A server that lies may have acknowledged a write without keeping it.
  return {.count = pool.distrusts_backends() ? majority - 1 : majority,
          .are_synced = pool.syncs_every_write};
}

std::string reply_to_wait(Arguments arguments, KnownCopies copies) {
  const bool needs_sync = is_waitaof(arguments);
  const auto local = base::parse_integer<int64_t>(needs_sync ? arguments[1] : "0");
  const auto replicas = base::parse_integer<int64_t>(arguments[arguments.size() - 2]);
  const auto timeout = base::parse_integer<int64_t>(arguments.back());
  if (!local || !replicas || *local < 0 || *local > 1)
    return "-ERR value is not an integer or out of range\r\n";
  if (!timeout) return "-ERR timeout is not an integer or out of range\r\n";
  if (*timeout < 0) return "-ERR timeout is negative\r\n";

  const int64_t count = needs_sync && !copies.are_synced ? 0 : copies.count;
  const int64_t known_local = std::min<int64_t>(count, 1);
  const int64_t known_replicas = count - known_local;
  // Without a timeout, Redis never replies a lower count. So a client need not compare.
  if (*timeout == 0 && (known_local < *local || known_replicas < *replicas))
    return "-NOREPLICAS this pool cannot confirm so many copies; a timeout gets their count\r\n";
  std::string reply;
  if (needs_sync) {
    wire::append_array(reply, 2);
    wire::append_integer(reply, known_local);
  }
  // After a count above its request, Redisson would send INFO ALL with its next lock.
  wire::append_integer(reply, std::clamp<int64_t>(*replicas, 0, known_replicas));
  return reply;
}

}  // namespace quorate::redis
