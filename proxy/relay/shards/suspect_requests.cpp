#include "proxy/relay/shards/suspect_requests.h"

#include <string>

#include "backends/link/link.h"
#include "proxy/relay/dialect.h"

namespace quorate::relay {

bool is_suspect(Dialect& dialect, const PoolPlan& pool, const link::Link& link, uint32_t index,
                const OldestTurn& turn) {
  const link::Pending& pending = link.pendings()[index];
  const link::RequestQueue& requests = link.requests();
  // A sync marker before the request does no harm.
  const uint64_t begin = index == 0 ? link.front_begin() : link.pendings()[index - 1].end;
  const bool has_reply = index == 0 && (link.is_gated || link.partly_delivered());
  const bool is_kept =
      begin < pending.end && begin >= std::max(requests.kept(), link.redis.whole_from);
  if (!link.speaks_resp() || pending.end > requests.sent() || has_reply || !is_kept ||
      pending.is_blocking || !turn.includes(pending.arrival)) {
    return false;
  }
  std::string request(static_cast<size_t>(pending.end - begin), '\0');
  requests.copy_out(begin, request.size(), request.data());
  return dialect.is_dangerous(pool, request);
}

}  // namespace quorate::relay
