#include "proxy/quorum/byzantine/unconfirmed_terms.h"

#include <algorithm>

#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/suspect_servers.h"

namespace quorate::quorum {

bool UnconfirmedTerms::is_believed(uint16_t slot, cluster::BackendSerial backend, base::Term term) {
  const Slot& state = slots_[slot];
  if (term <= std::max(state.seen, state.term) || mutated(Mutation::kBelieveOneStale)) return true;
  const auto verdict = suspects_.note_unconfirmed(slot, backend, term, context_.now());
  if (verdict.confirmed) {
    slots_.note_confirmed(slot, *verdict.confirmed);
    if (term <= state.seen) return true;
  }
  // No bid helps against a later configuration. That is no evidence: this proxy's map may be old.
  if (slots_.is_owned(slot) && term.configuration() > state.term.configuration()) {
    if (verdict.is_new) slots_.hurry_ownership_check();
    if (verdict.is_suspect && context_.has_leader()) {
      suspects_.report_damage(
          {backend, slot, "the fence has a term that neither the group nor another server knows"},
          context_.now());
    }
  }
  if (state.stage == Slot::Stage::kNotOurs || term.configuration() != state.term.configuration()) {
    return false;
  }
  Entry& entry = entries_[replica_of(slot, backend)];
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

void UnconfirmedTerms::note_installed(uint16_t slot, cluster::BackendSerial backend,
                                      base::Term term) {
  if (term != slots_[slot].term) return;
  suspects_.note_denial(slot, backend);
  if (entries_.empty()) return;
  const auto found = entries_.find(replica_of(slot, backend));
  if (found != entries_.end()) found->second.has_ignored_bid = false;
}

void UnconfirmedTerms::outbid(uint16_t slot, bool lacks_quorum) {
  const Slot& state = slots_[slot];
  if (state.stage == Slot::Stage::kNotOurs) return;
  bool is_paused = false;
  for (auto it = entries_.lower_bound({slot, 0}); it != entries_.end() && it->first.first == slot;
       ++it) {
    Entry& entry = it->second;
    if (entry.term <= state.term || (entry.has_ignored_bid && !lacks_quorum)) continue;
    if (entry.not_before > context_.now()) {
      is_paused = true;
      continue;
    }
    entry.not_before = context_.now() + limits::kOutbidPause * (1 << entry.bids);
    if (entry.bids < limits::kLargestOutbidShift) ++entry.bids;
    entry.has_ignored_bid = true;  // until note_installed()
    const base::Term limit{state.term.number + limits::kLargestOutbidStep, 0};
    return slots_.bump_term(slot, std::min(std::exchange(entry.term, {}), limit));
  }
  // The replicas that have accepted a write are not asked again, but may have the term by now.
  if (is_paused && lacks_quorum && slots_.is_owned(slot)) slots_.check_fences(slot);
}

UnconfirmedTerms::Replica UnconfirmedTerms::replica_of(uint16_t slot,
                                                       cluster::BackendSerial backend) const {
  return {slot, ReplicaSet(context_.table(), slot).mask_of(backend)};
}

}  // namespace quorate::quorum
