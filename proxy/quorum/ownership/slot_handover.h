// SlotHandover: the changes of a slot's owner that this worker causes or prepares. It asks the
// group to record another owner (Output::SlotRequest) after an emergency takeover, and when this
// worker cannot reach a quorum of the slot's servers. Before a planned change it lets the running
// work end.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/ownership/drain_stage.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct SlotHandoverDependencies {
  const Context& context_;
  Output& output_;
  const Operations& operations_;
  const Servers& servers_;
  Peers& peers_;
  SlotOwnership& slots_;
  const TwoPhaseCommit& transactions_;
};

class SlotHandover : SlotHandoverDependencies {
 public:
  explicit SlotHandover(const SlotHandoverDependencies& dependencies);

  void on_slot_owned(uint16_t slot);
  /// Ends the installs that the new drain stage forbids, and begins those that the former stage
  /// held back.
  void on_drain_stage();
  /// Gives up each released slot in which nothing runs any more, or whose time is over.
  void give_up_released();
  /// See Coordinator::is_quiescent().
  bool is_quiescent(OwnerWork work) const;
  /// Offers the slot to the next proxy if this worker reaches no quorum. The pause between offers
  /// grows, because the other proxies may reach no quorum either.
  void offer_if_stuck(uint16_t slot);

  /// Repeats the slot requests that are still open: the group may have been down.
  void on_time();
  base::Instant next_deadline() const { return std::min(slot_requests_at_, release_ends_at_); }

 private:
  struct Backoff {
    base::Instant until{};  // the earliest time of the next offer
    uint8_t failed_offers = 0;
  };

  void claim(uint16_t slot);
  bool is_busy(uint16_t slot) const;

  std::vector<Backoff> backoffs_;  // by slot
  base::Instant slot_requests_at_ = base::kNever;
  base::Instant release_ends_at_ = base::kNever;
};

}  // namespace quorate::quorum
