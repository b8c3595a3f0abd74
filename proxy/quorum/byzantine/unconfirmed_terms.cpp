#include "proxy/quorum/byzantine/unconfirmed_terms.h"

#include <algorithm>

#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/suspect_servers.h"

namespace quorate::quorum {

UnconfirmedTerms::UnconfirmedTerms(const Context& context, SlotOwnership& slots,
                                   SuspectServers& suspects)
    : context_(context), slots_(slots), suspects_(suspects) {}

bool UnconfirmedTerms::is_believed(uint16_t slot, cluster::BackendSerial backend, base::Term term) {
  const Slot& state = slots_[slot];
  if (term <= std::max(state.seen, state.term) || mutated(Mutation::kBelieveOneStale)) return true;
  if (const auto lower =
          suspects_.note_unconfirmed(slot, backend, term, context_.now()).confirmed) {
    slots_.note_confirmed(slot, *lower);
    if (term <= state.seen) return true;
  }
  if (state.stage == Slot::Stage::kNotOurs || term.configuration() != state.term.configuration()) {
    return false;
  }
  Entry& entry = entries_[slot];
  if (entry.configuration != term.configuration()) {
    entry = {.not_before = context_.now() + limits::kOutbidPause,
             .configuration = term.configuration()};
  }
  entry.term = std::max(entry.term, term);
  if (state.stage == Slot::Stage::kInstalling &&
      context_.now() - state.installing_since >= limits::kOutbidPause) {
    outbid(slot, true);
  }
  return false;
}

void UnconfirmedTerms::outbid(uint16_t slot, bool lacks_quorum) {
  const auto found = entries_.find(slot);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  const Slot& state = slots_[slot];
  if (state.stage == Slot::Stage::kNotOurs || entry.term <= state.term ||
      entry.not_before > context_.now() || (entry.bids != 0 && !lacks_quorum)) {
    return;
  }
  entry.not_before = context_.now() + limits::kOutbidPause * (1 << entry.bids);
  if (entry.bids < limits::kLargestOutbidShift) ++entry.bids;
  const base::Term limit{state.term.number + limits::kLargestOutbidStep, 0};
  slots_.bump_term(slot, std::min(std::exchange(entry.term, {}), limit));
}

}  // namespace quorate::quorum
