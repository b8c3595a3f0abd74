#include "proxy/relay/receiver.h"

#include <algorithm>

#include "consensus/base/assert.h"

namespace quorate::relay {

Receiver::Receiver(Receivers& receivers) : id_(receivers.add(*this)) {}

uint8_t Receivers::add(Receiver& receiver) {
  ASSERT(all_.size() <= UINT8_MAX);
  all_.push_back(&receiver);
  return static_cast<uint8_t>(all_.size() - 1);
}

bool Receivers::offer_push(link::Link& link, const link::ReplyPiece& piece) const {
  return std::ranges::any_of(all_,
                             [&](Receiver* receiver) { return receiver->on_push(link, piece); });
}

void Receivers::call_after_event(Receiver& receiver) {
  if (!std::ranges::contains(after_event_, &receiver)) after_event_.push_back(&receiver);
  turn_.set_ready_work(true);
}

void Receivers::finish_event() {
  // A receiver may append another receiver to the list, so the loop uses no iterator.
  for (size_t i = 0; i < after_event_.size();) {
    Receiver* receiver = after_event_[i];
    if (receiver->after_event()) {
      turn_.set_ready_work(true);
      ++i;
    } else {
      std::erase(after_event_, receiver);
    }
  }
}

bool Receivers::offer_reply(link::Link& link, const link::ReplyPiece& piece) const {
  return std::ranges::any_of(all_, [&](Receiver* one) { return one->takes_reply(link, piece); });
}

bool Receivers::any_has_old_policies() const {
  return std::ranges::any_of(all_, [](Receiver* one) { return one->has_old_policies(); });
}

size_t Receivers::drop_caches() const {
  size_t freed = 0;
  for (Receiver* receiver : all_) freed += receiver->drop_caches();
  return freed;
}

bool Receivers::any_needs(uint32_t pool) const {
  return std::ranges::any_of(all_, [pool](Receiver* receiver) { return receiver->needs(pool); });
}

}  // namespace quorate::relay
