// Handover: asks the group to change the recorded owner of a slot (Output::Wish). This happens
// after an emergency takeover, before the process stops, and when this worker cannot reach a quorum
// of the slot's servers.
#pragma once

#include <cstdint>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/replicate/context.h"
#include "proxy/replicate/output.h"

namespace quorate::replicate {

class Operations;
class Peers;
class Servers;
class Slots;

class Handover {
 public:
  Handover(const Context& context, Output& output, const Operations& operations,
           const Servers& servers, Peers& peers, Slots& slots);

  void on_slot_owned(uint16_t slot);
  /// Gives each slot to another proxy as soon as no operation executes in it.
  void give_all_away();
  /// Offers the slot to the next proxy if this worker reaches no quorum. The pause between offers
  /// grows, because the other proxies may reach no quorum either.
  void offer_if_stuck(uint16_t slot);

  /// Repeats the wishes that are still open: the group may have been down.
  void on_time();
  base::Instant next_deadline() const { return wishes_at_; }

 private:
  struct Backoff {
    base::Instant until{};  // the earliest time of the next offer
    uint8_t failed_offers = 0;
  };

  void claim(uint16_t slot);

  const Context& context_;
  Output& output_;
  const Operations& operations_;
  const Servers& servers_;
  Peers& peers_;
  Slots& slots_;

  std::vector<Backoff> backoffs_;  // by slot
  base::Instant wishes_at_ = base::kNever;
};

}  // namespace quorate::replicate
