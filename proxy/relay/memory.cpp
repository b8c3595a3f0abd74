#include "proxy/relay/memory.h"

#include <algorithm>

namespace quorate::relay {

namespace {

/// All workers together may allocate max_memory divided by this between two measurements.
constexpr size_t kAllowanceDivisor = 16;
constexpr size_t kAllowanceDivisorWhenTight = 64;

}  // namespace

void Memory::hold(Session& session) {
  if (session.wait == Wait::kNone) session.wait = Wait::kMemory;
  waiters_.push_back(session.id);
}

void Memory::renew() {
  const size_t bytes = share(is_tight() ? kAllowanceDivisorWhenTight : kAllowanceDivisor);
  allowance_ = static_cast<int64_t>(std::max(bytes, limits::kReadBytes));
  // The session that is scheduled last runs first. That must be the one that has waited longest.
  for (; !waiters_.empty(); waiters_.pop_back()) {
    Session* session = clients_.find(waiters_.back());
    if (session == nullptr) continue;
    if (session->wait == Wait::kMemory) session->wait = Wait::kNone;
    clients_.schedule(*session);
  }
}

void Memory::measure_at(base::Instant time) {
  next_measurement_ = std::min(next_measurement_, time);
  turn_.wake_at(next_measurement_);
}

void Memory::on_time() {
  if (turn_.now() < next_measurement_) return turn_.wake_at(next_measurement_);
  next_measurement_ = base::kNever;
  measure_soon();
}

size_t Memory::room() const {
  const size_t full = budget_.full_mark();
  const auto overdrawn = static_cast<size_t>(std::max<int64_t>(-allowance_, 0));
  return full - std::min(full, budget_.use() + overdrawn);
}

bool Memory::reserve(base::Reservation& reservation, size_t bytes) {
  const size_t before = reservation.bytes();
  // The bytes are added first, so that two workers cannot both take the last room.
  reservation.resize(budget_.reserved, bytes);
  if (bytes <= before) return true;
  if (!budget_.is_modest(bytes) && budget_.use() > budget_.full_mark()) {
    reservation.resize(budget_.reserved, before);
    measure_soon();
    return false;
  }
  allowance_ -= static_cast<int64_t>(bytes - before);
  return true;
}

}  // namespace quorate::relay
