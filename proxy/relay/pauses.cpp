#include "proxy/relay/pauses.h"

#include <algorithm>

namespace quorate::relay {

void Pauses::begin(cluster::PoolId pool, base::Duration duration, bool writes_only) {
  Pause& pause = by_pool_[pool];
  pause = {.until = std::max(pause.until, turn_.now() + duration), .writes_only = writes_only};
  turn_.wake_at(pause.until);
}

void Pauses::end(cluster::PoolId pool) {
  by_pool_[pool].until = turn_.now();
  on_time();
}

const Pauses::Pause* Pauses::find(cluster::PoolId pool) const {
  const auto found = by_pool_.find(pool);
  return found != by_pool_.end() && turn_.now() < found->second.until ? &found->second : nullptr;
}

void Pauses::hold(Session& session) {
  if (session.has_left) {  // as on a server, the waiting commands are dropped
    session.closing = true;
    return turn_.attend(session);
  }
  session.wait = Wait::kPaused;
  clients_.count_blocked(session, true);
}

void Pauses::on_time() {
  if (!any()) return;
  std::erase_if(by_pool_, [this](const auto& entry) { return turn_.now() >= entry.second.until; });
  for (const auto& [pool, pause] : by_pool_) turn_.wake_at(pause.until);
  clients_.for_each([this](Session& session) {
    if (session.wait != Wait::kPaused || holds_writes(session.home)) return;
    clients_.count_blocked(session, false);
    clients_.resume(session);
  });
}

}  // namespace quorate::relay
