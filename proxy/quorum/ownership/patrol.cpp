#include "proxy/quorum/ownership/patrol.h"

#include <algorithm>

namespace quorate::quorum {

void Patrol::hurry(base::Instant now) {
  pause_ = kFirstPause;
  round_at_ = std::min(round_at_, now + kFirstPause);
}

std::optional<uint16_t> Patrol::next_slot(base::Instant now) {
  if (round_at_ > now) return std::nullopt;
  if (slot_ < cluster::kSlots) return slot_++;
  slot_ = 0;
  round_at_ = now + pause_;
  pause_ = std::min(pause_ * 2, kLongestPause);
  return std::nullopt;
}

void Patrol::rest(base::Instant now) { round_at_ = now + kRest; }

void Patrol::add_vacancy(uint16_t slot, base::Instant now) {
  if (is_waiting_[slot]) return;
  is_waiting_[slot] = true;
  vacancies_.push_back({now + kGrace, slot});
}

std::optional<uint16_t> Patrol::next_vacancy(base::Instant now) {
  if (vacancies_.empty() || vacancies_.front().due > now) return std::nullopt;
  const uint16_t slot = vacancies_.front().slot;
  vacancies_.pop_front();
  is_waiting_[slot] = false;
  return slot;
}

base::Instant Patrol::next_deadline() const {
  return vacancies_.empty() ? round_at_ : std::min(round_at_, vacancies_.front().due);
}

}  // namespace quorate::quorum
