#include "proxy/relay/clients/pauses.h"

#include <algorithm>

namespace quorate::relay {

void Pauses::begin(cluster::PoolId pool, base::Duration duration, bool writes_only) {
  Pause& pause = by_pool_[pool];
  pause = {.until = std::max(pause.until, turn_.now() + duration), .writes_only = writes_only};
  turn_.wake_at(pause.until);
  any_ = true;
}

void Pauses::end(cluster::PoolId pool) {
  by_pool_[pool].until = turn_.now();
  on_time();
}

const Pauses::Pause* Pauses::find(cluster::PoolId pool) const {
  const auto found = by_pool_.find(pool);
  return found != by_pool_.end() && turn_.now() < found->second.until ? &found->second : nullptr;
}

void Pauses::set_gate(Gate* gate) {
  gate_ = gate;
  any_ = gate_ != nullptr || !by_pool_.empty();
}

Wait Pauses::wait_of(Session& session) const {
  if (gate_ != nullptr && gate_->holds(session)) return Wait::kTransfer;
  if (session.at_sentinel_port || session.is_expected) return Wait::kNone;
  const Pause* pause = find(session.listener_pool);
  return pause != nullptr && !pause->writes_only ? Wait::kPaused : Wait::kNone;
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
  if (by_pool_.empty()) return;
  std::erase_if(by_pool_, [this](const auto& entry) { return turn_.now() >= entry.second.until; });
  any_ = gate_ != nullptr || !by_pool_.empty();
  for (const auto& [pool, pause] : by_pool_) turn_.wake_at(pause.until);
  clients_.for_each([this](Session& session) {
    if (session.wait != Wait::kPaused || holds_writes(session.listener_pool)) return;
    clients_.count_blocked(session, false);
    clients_.resume(session);
  });
}

}  // namespace quorate::relay
