#include "proxy/quorum/gc/write_tracker.h"

#include <utility>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_state.h"

namespace quorate::quorum {

WriteTracker::WriteTracker(const SlotOwnership& slots, SweepState& sweep_state)
    : slots_(slots), sweep_state_(sweep_state), writes_(1), open_(cluster::kSlots) {}

void WriteTracker::on_proposal(Operation& operation) {
  const base::Version& version = operation.proposal.version;
  if (operation.write != 0 && writes_[operation.write].first.term == version.term) return;
  on_finished(operation);
  if (free_.empty()) {
    free_.push_back(static_cast<WriteId>(writes_.size()));
    writes_.emplace_back();
  }
  const WriteId id = operation.write = free_.back();
  free_.pop_back();
  OpenWrites& open = open_[operation.key->slot];
  writes_[id] = {.first = version,
                 .references = 1,
                 .older = open.newest,
                 .slot = operation.key->slot,
                 .all = operation.set.all()};
  (open.newest != 0 ? writes_[open.newest].newer : open.oldest) = id;
  open.newest = id;
}

void WriteTracker::on_answer(const AcceptorRequest& request, const acceptor::Answer* answer,
                             bool certainly_not_sent) {
  Write& write = writes_[request.write];
  const bool has_accepted = is_applied(answer);
  const bool may_have_accepted = has_accepted || (answer == nullptr && !certainly_not_sent);
  if (may_have_accepted && request.counter > write.newest) {
    write.newest = request.counter;
    write.accepted = 0;
  }
  if (has_accepted && request.counter == write.newest) write.accepted |= bit_of(request.replica);
  release(request.write);
}

void WriteTracker::on_finished(Operation& operation) {
  if (operation.write != 0) release(std::exchange(operation.write, 0));
}

uint64_t WriteTracker::closed_through(uint16_t slot) const {
  const WriteId oldest = open_[slot].oldest;
  if (oldest == 0 || mutated(Mutation::kWatermarkOverOpenWrite)) return slots_.counter();
  return writes_[oldest].first.counter - 1;
}

void WriteTracker::release(WriteId id) {
  Write& write = writes_[id];
  if (--write.references != 0) return;
  OpenWrites& open = open_[write.slot];
  (write.older != 0 ? writes_[write.older].newer : open.oldest) = write.newer;
  (write.newer != 0 ? writes_[write.newer].older : open.newest) = write.older;
  free_.push_back(id);
  if (write.newest == 0 || slots_[write.slot].term != write.first.term) return;
  sweep_state_.note_missed(write.slot, static_cast<ReplicaMask>(write.all & ~write.accepted));
}

}  // namespace quorate::quorum
