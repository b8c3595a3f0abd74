// The group's record decides in the end who owns a slot. A fence with a later term of another proxy
// proves only that this proxy took the slot once: it may have given it up since, or died. So the
// recorded owner checks its fences from time to time, and takes back what it has lost (patrol.h).
#include "proxy/replicate/state.h"

namespace quorate::replicate {

bool Coordinator::State::is_vacant(uint16_t slot) const {
  return self_ != cluster::SessionId{} && !is_leaving_ && is_ours(slot) &&
         table_->slot(slot).owner == self_ && slots_[slot].stage == Slot::Stage::kNotOurs;
}

uint32_t Coordinator::State::unowned_slots() const {
  if (table_ == nullptr) return 0;
  uint32_t unowned = 0;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const cluster::SessionId recorded = table_->slot(slot).owner;
    const bool is_due = is_ours(slot) && (recorded == self_ || recorded == cluster::SessionId{});
    if (is_due && slots_[slot].stage != Slot::Stage::kOwned) ++unowned;
  }
  return unowned;
}

void Coordinator::State::patrol() {
  while (const auto slot = patrol_.next_vacancy(now_.instant)) {
    if (!is_vacant(*slot) || mutated(Mutation::kLeaveVacant)) continue;
    // Without the group the record may be old, and this proxy would disturb the real owner.
    if (is_in_touch_ && begin_install(*slot)) {
      slots_[*slot].owner = self_;
    } else {
      patrol_.add_vacancy(*slot, now_.instant);
    }
  }
  uint32_t checked = 0;
  while (const auto slot = patrol_.next_slot(now_.instant)) {
    if (slots_[*slot].stage != Slot::Stage::kOwned || mutated(Mutation::kSkipPatrol)) continue;
    check_fences(*slot);
    if (++checked == Patrol::kSlotsAtOnce) return patrol_.rest(now_.instant);
  }
}

/// Installs the slot's own term again. That raises a fence which lags, and changes no other one.
void Coordinator::State::check_fences(uint16_t slot) {
  ReplicaSet set;
  set.assign(*table_, slot);
  for (uint8_t i = 0; i < set.count; ++i) {
    const ReplicaSet::Place& place = set.places[i];
    Question question;
    question.about = Question::About::kInstall;
    question.slot = slot;
    question.term = slots_[slot].term;
    question.backend = place.serial;
    output.asked.push_back({add(question),
                            place.serial,
                            {{options_.pool, slot, place.incarnation, {}},
                             acceptor::Install{question.term, place.joined}}});
  }
}

}  // namespace quorate::replicate
