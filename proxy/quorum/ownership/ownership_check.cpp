#include "proxy/quorum/ownership/ownership_check.h"

#include <algorithm>

namespace quorate::quorum {

void OwnershipCheck::hurry(base::Instant now) {
  pause_ = kFirstPause;
  round_at_ = std::min(round_at_, now + kFirstPause);
}

std::optional<uint16_t> OwnershipCheck::next_slot(base::Instant now) {
  if (round_at_ > now) return std::nullopt;
  if (slot_ < cluster::kSlots) return slot_++;
  slot_ = 0;
  round_at_ = now + pause_;
  pause_ = std::min(pause_ * 2, kLongestPause);
  return std::nullopt;
}

void OwnershipCheck::rest(base::Instant now) { round_at_ = now + kRest; }

void OwnershipCheck::add_unheld(uint16_t slot, base::Instant now) {
  if (is_waiting_[slot]) return;
  is_waiting_[slot] = true;
  unheld_slots_.push_back({now + kGrace, slot});
}

std::optional<uint16_t> OwnershipCheck::next_unheld(base::Instant now) {
  if (unheld_slots_.empty() || unheld_slots_.front().due > now) return std::nullopt;
  const uint16_t slot = unheld_slots_.front().slot;
  unheld_slots_.pop_front();
  is_waiting_[slot] = false;
  return slot;
}

base::Instant OwnershipCheck::next_deadline() const {
  return unheld_slots_.empty() ? round_at_ : std::min(round_at_, unheld_slots_.front().due);
}

}  // namespace quorate::quorum
