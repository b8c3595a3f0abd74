#include "proxy/replicate/handover.h"

#include <algorithm>

#include "consensus/cluster/replica_table.h"
#include "proxy/replicate/limits.h"
#include "proxy/replicate/operations.h"
#include "proxy/replicate/peers.h"
#include "proxy/replicate/replica_set.h"
#include "proxy/replicate/servers.h"
#include "proxy/replicate/slots.h"

namespace quorate::replicate {

Handover::Handover(const Context& context, Output& output, const Operations& operations,
                   const Servers& servers, Peers& peers, Slots& slots)
    : context_(context),
      output_(output),
      operations_(operations),
      servers_(servers),
      peers_(peers),
      slots_(slots),
      backoffs_(cluster::kSlots) {}

void Handover::on_slot_owned(uint16_t slot) {
  Backoff& backoff = backoffs_[slot];
  backoff.failed_offers = 0;
  backoff.until = std::min(backoff.until, context_.now() + limits::kWishAwayPause);
  if (context_.table().slot(slot).owner != context_.self()) claim(slot);
}

void Handover::give_all_away() {
  wishes_at_ = base::kNever;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const Slot& state = slots_[slot];
    if (state.stage == Slot::Stage::kInstalling) slots_.lose(slot);
    if (state.stage != Slot::Stage::kOwned) continue;
    wishes_at_ = context_.now() + limits::kRetryDelay;
    if (operations_.is_any_executing(slot)) continue;
    const cluster::SessionId next = peers_.candidate_of(slot, context_.self());
    if (next == cluster::SessionId{} || next == context_.self()) {  // no other proxy is available
      slots_.lose(slot);
      continue;
    }
    output_.wishes.push_back({Output::Wish::Kind::kGiveAway, slot, next});
  }
}

void Handover::offer_if_stuck(uint16_t slot) {
  const Slot& state = slots_[slot];
  Backoff& backoff = backoffs_[slot];
  if (backoff.until > context_.now()) return;
  const ReplicaSet set(context_.table(), slot);
  if (!set.can_serve(set.all())) return;  // no proxy can serve a slot that lost its replicas
  const bool is_stuck =
      state.stage == Slot::Stage::kOwned
          ? servers_.seems_without_quorum(slot)
          : state.stage == Slot::Stage::kInstalling &&
                state.installing_since + context_.guest_timeout() <= context_.now();
  if (!is_stuck) return;
  const cluster::SessionId next = peers_.successor_of(slot);
  if (next == cluster::SessionId{}) return;
  backoff.until = context_.now() + limits::kWishAwayPause * (1 << backoff.failed_offers);
  if (backoff.failed_offers < limits::kLargestWishShift) ++backoff.failed_offers;
  output_.wishes.push_back({Output::Wish::Kind::kRecordOwner, slot, next});
}

void Handover::on_time() {
  if (wishes_at_ > context_.now()) return;
  wishes_at_ = base::kNever;
  if (context_.is_leaving()) return give_all_away();
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (slots_.is_owned(slot) && context_.table().slot(slot).owner != context_.self()) claim(slot);
  }
}

void Handover::claim(uint16_t slot) {
  output_.wishes.push_back({Output::Wish::Kind::kRecordOwner, slot, context_.self()});
  wishes_at_ = std::min(wishes_at_, context_.now() + limits::kWishAgain);
}

}  // namespace quorate::replicate
