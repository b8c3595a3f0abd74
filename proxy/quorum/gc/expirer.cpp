#include "proxy/quorum/gc/expirer.h"

#include <algorithm>
#include <chrono>

#include "consensus/cluster/record_keys.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/timers.h"
#include "proxy/quorum/transactions/lock_waits.h"

namespace quorate::quorum {

void Expirer::note_state(const Key& key, bool is_present, int64_t expires_at_ms, bool is_locked) {
  if (is_locked || (is_present && cluster::is_record_key(key.name))) {
    add(key.name, key.hash, after_pause_ms());
  } else if (is_present && expires_at_ms != 0) {
    const bool is_new = add(key.name, key.hash, expires_at_ms);
    if (is_new && lag() > limits::kExpiryTick && !mutated(Mutation::kExpireAtFixedPace)) {
      credits_ = std::min(credits_ + 2, limits::kMaxExpiryChecks);
    }
  } else {
    index_.erase(key.hash);
  }
}

void Expirer::note_expiry(std::string_view key, int64_t expires_at_ms) {
  if (expires_at_ms != 0) add(key, ring::hash_of(ring::HashKind::kXxh3, key), expires_at_ms);
}

void Expirer::on_time() {
  for (uint32_t i = 0; i < limits::kMaxExpiryChecks && has_room(limits::kExpiryChecks); ++i) {
    if (!index_.take_due(context_.wall_ms(), name_)) break;
    if (operations_.count(Origin::kExpiry) >= limits::kExpiryChecks) --credits_;
    check(name_);
  }
  if (lag() == base::Duration{}) credits_ = 0;
}

base::Instant Expirer::next_deadline() const {
  // Checks start in groups, so that their requests form batches.
  if (!index_.first_due_ms() || !has_room(limits::kExpiryChecks / 2)) return base::kNever;
  return context_.now() + std::max(time_left(), base::Duration{});
}

base::Duration Expirer::lag() const { return std::max(-time_left(), base::Duration{}); }

bool Expirer::add(std::string_view key, uint64_t hash, int64_t due_ms) {
  const int64_t now_ms = context_.wall_ms();
  if (due_ms - now_ms > limits::kExpiryHorizon.count()) {
    index_.erase(hash);
    schedule_.expect_garbage(due_ms);
    return false;
  }
  const bool is_new = index_.set(key, hash, std::max(due_ms, now_ms));
  while (index_.bytes() > max_bytes()) schedule_.expect_garbage(index_.evict_latest());
  return is_new;
}

size_t Expirer::max_bytes() const {
  return std::min(limits::kExpiryIndexBytes, context_.options().expiry_bytes);
}

void Expirer::check(std::string_view key) {
  const uint16_t slot = context_.table().slot_of(key);
  if (slots_[slot].stage == Slot::Stage::kNotOurs) return;  // the next owner's sweep finds the key
  note_expiry(key, after_pause_ms());  // for a failure; a result replaces this time
  if (operations_.is_in_use(key)) return;
  exists_.assign_own({"exists", key});
  timers_.arm(Timer::kClientDeadline, operations_.add(Origin::kExpiry, 0, exists_),
              context_.options().request_timeout);
  lock_waits_.ask_about_record(key);
}

base::Duration Expirer::time_left() const {
  const auto due_ms = index_.first_due_ms();
  if (!due_ms) return {};
  return std::chrono::milliseconds(*due_ms) - std::chrono::microseconds(context_.wall_us());
}

bool Expirer::has_room(uint32_t checks) const {
  const uint32_t running = operations_.count(Origin::kExpiry);
  return !context_.is_leaving() &&
         (running < checks || (credits_ > 0 && running < limits::kMaxExpiryChecks));
}

int64_t Expirer::after_pause_ms() const {
  const base::Duration pause = context_.options().sweep_pause;
  return context_.wall_ms() + std::chrono::ceil<std::chrono::milliseconds>(pause).count();
}

}  // namespace quorate::quorum
