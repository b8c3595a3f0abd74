#include "proxy/redis/replication/key_waiters.h"

#include <algorithm>
#include <utility>

namespace quorate::redis {

void KeyWaiters::add(base::SlabId session, std::string_view key, base::Instant until) {
  const ByTime::iterator waiter = by_time_.emplace(until, Waiter{session, std::string(key)});
  auto& others = by_key_[waiter->second.key];
  const auto before = std::ranges::find(
      others, session, [](ByTime::iterator other) { return other->second.session; });
  if (before == others.end()) {
    others.push_back(waiter);
  } else {
    by_time_.erase(std::exchange(*before, waiter));
  }
  relay_.turn.wake_at(until);
}

void KeyWaiters::wake(std::string_view key) {
  const auto known = by_key_.find(key);
  if (known == by_key_.end()) return;
  for (const ByTime::iterator waiter : known->second) {
    resume(waiter->second.session, true);
    by_time_.erase(waiter);
  }
  by_key_.erase(known);
}

void KeyWaiters::on_time() {
  while (!by_time_.empty() && by_time_.begin()->first <= relay_.turn.now()) {
    const auto waiter = by_time_.begin();
    const auto& [session, key] = waiter->second;
    resume(session, false);
    const auto known = by_key_.find(key);
    std::erase(known->second, waiter);
    if (known->second.empty()) by_key_.erase(known);
    by_time_.erase(waiter);
  }
  if (!by_time_.empty()) relay_.turn.wake_at(by_time_.begin()->first);
}

void KeyWaiters::resume(base::SlabId id, bool at_once) {
  Session* session = relay_.clients.find_live(id);
  if (session == nullptr || session->blocked == nullptr) return;
  if (at_once) session->blocked->again_at = relay_.turn.now();
  relay_.clients.schedule(*session);
}

}  // namespace quorate::redis
