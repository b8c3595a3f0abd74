#include "proxy/quorum/screener.h"

#include <algorithm>

#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slots.h"
#include "proxy/quorum/repair/sweep_ledger.h"
#include "proxy/quorum/suspects.h"

namespace quorate::quorum {

Screener::Screener(const Context& context, Output& output, Slots& slots, const SweepLedger& ledger,
                   Suspects& suspects)
    : context_(context), output_(output), slots_(slots), ledger_(ledger), suspects_(suspects) {}

bool Screener::is_credible(const AcceptorRequest& request, const acceptor::Answer& answer) {
  using Kind = acceptor::AnswerKind;
  const About about = request.about;
  if (about == About::kUnawaited || about == About::kPurge || about == About::kScan) return true;
  if (answer.kind == Kind::kOtherConfiguration && mutated(Mutation::kReaderIgnoresConfiguration)) {
    return true;
  }
  if (answer.floor != base::Term{} && !is_credible_fence(request, answer.floor)) return false;
  if (mutated(Mutation::kBelieveAnyVersion)) return true;
  const Slot& state = slots_[request.slot];
  switch (answer.kind) {
    case Kind::kOk: return answer.floor == base::Term{} || is_credible_read(request, answer);
    case Kind::kDuplicate:
      if (about == About::kInstall) check_installed(request, answer);
      return true;
    case Kind::kStale:
      if (about != About::kInstall || answer.floor > request.term) return true;
      accuse(request, "the server refuses a term that is above its fence");
      return false;
    case Kind::kOld:
      if (is_possible(request.slot, answer.version, state.term)) return true;
      accuse(request, "a key has a version that no owner has issued");
      return false;
    case Kind::kOldSequence:
      if (answer.high_water <= slots_.counter()) return true;
      accuse(request, "the fence has a counter that the owner has not reached");
      return false;
    default: return true;
  }
}

void Screener::accuse(const AcceptorRequest& request, std::string_view what) {
  suspects_.accuse({request.backend, request.slot, what}, context_.now());
}

bool Screener::is_credible_fence(const AcceptorRequest& request, base::Term fence) {
  if (mutated(Mutation::kBelieveAnyFence)) return true;
  const uint16_t slot = request.slot;
  const Slot& state = slots_[slot];
  if (fence <= std::max(state.seen, state.term)) return true;
  if (cluster::SessionId{fence.session} == context_.self() && context_.is_for_this_worker(slot)) {
    accuse(request, "the fence has a term that names this proxy, but was never issued");
  }
  const uint32_t configuration = context_.table().slot(slot).configuration;
  // A term with enough bumps left is harmless even if false, because it can be outbid.
  if (fence < base::Term::of(configuration, limits::kBumpsUsedUp, 0)) return true;
  const Suspects::Verdict verdict =
      suspects_.note_rumour(slot, request.backend, fence, context_.now());
  if (verdict.confirmed) {
    slots_.note_confirmed(slot, *verdict.confirmed);
    return fence <= state.seen;
  }
  if (state.stage == Slot::Stage::kNotOurs) return false;
  if (verdict.is_new) slots_.hurry_patrol();
  if (verdict.is_suspect && context_.is_in_touch()) {
    accuse(request, "the fence has a term that neither the group nor another server knows");
  }
  if (fence.configuration() == configuration) {  // a new configuration is above every bump
    if (state.stage == Slot::Stage::kOwned && state.term.bump() < limits::kBumpsUsedUp / 2) {
      accuse(request, "the fence has a term far above the owner's");
    }
    output_.wishes.push_back({Output::Wish::Kind::kRaiseConfiguration, slot, {}});
  }
  return false;
}

bool Screener::is_credible_floor(const AcceptorRequest& request, const base::Version& floor,
                                 base::Term fence) {
  const Slot& state = slots_[request.slot];
  const bool is_current = state.stage == Slot::Stage::kOwned && floor.term == state.term;
  if (is_possible(request.slot, floor, fence) &&
      (!is_current || floor <= ledger_[request.slot].raised)) {
    return true;
  }
  accuse(request, "the server has a floor of deleted keys that no owner has set");
  return false;
}

bool Screener::is_credible_read(const AcceptorRequest& request, const acceptor::Answer& answer) {
  if (answer.blank) return is_credible_floor(request, answer.gc_floor, answer.floor);
  if (is_possible(request.slot, answer.meta.version, answer.floor)) return true;
  accuse(request, "a key has a version that no owner has issued");
  return false;
}

bool Screener::is_possible(uint16_t slot, const base::Version& version, base::Term fence) const {
  if (version.term > fence) return false;
  const bool is_own = cluster::SessionId{version.term.session} == context_.self() &&
                      context_.is_for_this_worker(slot);
  return !is_own || version.counter <= slots_.counter();
}

void Screener::check_installed(const AcceptorRequest& request, const acceptor::Answer& answer) {
  suspects_.note_denial(request.slot, request.backend);
  is_credible_floor(request, answer.gc_floor, request.term);
  if (answer.high_water <= slots_.counter()) return;
  accuse(request, "the fence has a counter that the owner has not reached");
  const Slot& state = slots_[request.slot];
  // A new term resets the fence's counter.
  if (state.stage == Slot::Stage::kOwned && state.term == request.term) {
    slots_.self_bump(request.slot);
  }
}

}  // namespace quorate::quorum
