#include "proxy/redis/common/waited_keys.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::redis {

namespace {

/// The pause between two sweeps over all keys, for a client that waits alone.
constexpr base::Duration kIdleSweepPause = std::chrono::milliseconds(50);
/// Clients that wait for the same keys share the cost, so their pause shrinks down to this.
constexpr base::Duration kSharedSweepPause = std::chrono::milliseconds(20);
/// Elements often come in series. The pause after a pop starts here, and grows to the idle pause.
constexpr base::Duration kBusySweepPause = std::chrono::milliseconds(2);
constexpr int kBusyPauses = 4;  // that growth takes as long as this many idle pauses
constexpr size_t kKeysCheckedAtOnce = 1024;
constexpr uint32_t kMaxWokenByKey = 64;

}  // namespace

WaitedKeys::Place WaitedKeys::add(std::string_view key, base::SlabId session, base::Instant now) {
  if (keys_.empty()) {  // the session has just seen its keys
    sweep_began_ = now;
    cursor_.clear();
  }
  const auto known = keys_.try_emplace(std::string(key)).first;
  ++places_;
  auto& sessions = known->second.sessions;
  return {.key = known, .session = sessions.insert(sessions.end(), session)};
}

void WaitedKeys::remove(const Place& place) {
  --places_;
  place.key->second.sessions.erase(place.session);
  if (place.key->second.sessions.empty()) keys_.erase(place.key);
  if (keys_.empty()) to_repeat_.clear();
}

void WaitedKeys::wake(std::string_view key, size_t max, base::Instant now, const Wake& wake_one) {
  const auto known = keys_.find(key);
  if (known == keys_.end()) return;
  Key& waited = known->second;
  std::list<base::SlabId> woken;
  for (auto next = waited.sessions.begin(); next != waited.sessions.end() && woken.size() < max;) {
    const auto session = next++;
    if (!wake_one({.key = known, .session = session})) continue;
    woken.splice(woken.end(), waited.sessions, session);
    ++waited.awake;
    waited.woken_at = now;
  }
  waited.sessions.splice(waited.sessions.end(), woken);
}

void WaitedKeys::end_round(const Place& place, bool has_popped, base::Instant now) {
  Key& waited = place.key->second;
  --waited.awake;
  if (!has_popped) {
    waited.to_wake = 1;
    return;
  }
  busy_until_ = now + kBusyPauses * kIdleSweepPause;
  waited.to_wake = std::min(waited.to_wake + 1, kMaxWokenByKey);
  if (waited.awake == 0 && waited.sessions.size() > 1) to_repeat_.push_back(place.key->first);
}

base::Instant WaitedKeys::next_check() const {
  return to_repeat_.empty() ? next_sweep() : sweep_began_;
}

base::Instant WaitedKeys::next_sweep() const {
  if (!cursor_.empty()) return rests_until_;
  const base::Duration shared =
      kIdleSweepPause * static_cast<int64_t>(keys_.size()) / static_cast<int64_t>(places_);
  const base::Duration busy = kIdleSweepPause - (busy_until_ - sweep_began_) / kBusyPauses;
  const base::Duration pause =
      std::min(std::max(shared, kSharedSweepPause), std::max(busy, kBusySweepPause));
  return std::max(sweep_began_ + pause, rests_until_);
}

std::vector<std::string> WaitedKeys::take_due(base::Instant now, base::Duration cost) {
  std::vector<std::string> due;
  const auto take = [&](Keys::iterator key) {
    Key& waited = key->second;
    // A woken session may be slow, because another of its keys is on a silent backend.
    const bool is_being_popped = waited.awake != 0 && now < waited.woken_at + kIdleSweepPause;
    if (!is_being_popped && !std::exchange(waited.is_asked, true)) due.push_back(key->first);
  };
  for (const std::string& key : std::exchange(to_repeat_, {})) {
    if (const auto known = keys_.find(key); known != keys_.end()) take(known);
  }
  if (keys_.empty() || now < next_sweep()) return due;
  if (cursor_.empty()) sweep_began_ = now;
  auto key = keys_.lower_bound(cursor_);
  size_t count = 0;
  for (; key != keys_.end() && count < kKeysCheckedAtOnce; ++key, ++count) take(key);
  cursor_ = key == keys_.end() ? std::string() : key->first;
  rests_until_ = now + cost * static_cast<int64_t>(count);
  return due;
}

void WaitedKeys::on_checked(std::string_view key, bool may_exist, base::Instant now,
                            const Wake& wake_one) {
  const auto known = keys_.find(key);
  if (known == keys_.end()) return;
  known->second.is_asked = false;
  if (may_exist) return wake(key, known->second.to_wake, now, wake_one);
  known->second.to_wake = 1;
}

bool WaitedKeys::is_busy(base::Instant now) const { return now < busy_until_; }

}  // namespace quorate::redis
