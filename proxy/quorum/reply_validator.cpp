#include "proxy/quorum/reply_validator.h"

#include <algorithm>

#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/suspect_servers.h"

namespace quorate::quorum {

bool ReplyValidator::is_plausible(const AcceptorRequest& request, const acceptor::Answer& answer) {
  using Kind = acceptor::AnswerKind;
  const About about = request.about;
  if (about == About::kUnawaited || about == About::kPurge || about == About::kScan ||
      about == About::kBulk) {
    return true;
  }
  if (answer.kind == Kind::kOtherConfiguration && mutated(Mutation::kReaderIgnoresConfiguration)) {
    return true;
  }
  if (answer.fence_term != base::Term{} && !is_plausible_fence(request, answer.fence_term))
    return false;
  if (mutated(Mutation::kBelieveAnyVersion)) return true;
  const Slot& state = slots_[request.slot];
  switch (answer.kind) {
    case Kind::kOk: return answer.fence_term == base::Term{} || is_plausible_read(request, answer);
    case Kind::kDuplicate:
      if (about == About::kInstall) check_installed(request, answer);
      return true;
    case Kind::kStale:
      if (about != About::kInstall || answer.fence_term > request.term) return true;
      report_damage(request, "the server refuses a term that is above its fence");
      return false;
    case Kind::kOld:
      if (is_possible(request.slot, answer.version, state.term)) return true;
      report_damage(request, "a key has a version that no owner has issued");
      return false;
    case Kind::kOldSequence:
      if (answer.high_water <= slots_.counter()) return true;
      report_damage(request, "the fence has a counter that the owner has not reached");
      return false;
    default: return true;
  }
}

void ReplyValidator::report_damage(const AcceptorRequest& request, std::string_view what) {
  suspects_.report_damage({request.backend, request.slot, what}, context_.now());
}

bool ReplyValidator::is_plausible_fence(const AcceptorRequest& request, base::Term fence) {
  if (mutated(Mutation::kBelieveAnyFence)) return true;
  const uint16_t slot = request.slot;
  const Slot& state = slots_[slot];
  if (fence <= std::max(state.seen, state.term)) return true;
  if (cluster::SessionId{fence.session} == context_.self() && context_.is_for_this_worker(slot)) {
    report_damage(request, "the fence has a term that names this proxy, but was never issued");
  }
  const uint32_t configuration = context_.table().slot(slot).configuration;
  // A term with enough bumps left is harmless even if false, because it can be outbid.
  if (fence < base::Term::of(configuration, limits::kBumpsUsedUp, 0)) return true;
  const SuspectServers::Verdict verdict =
      suspects_.note_unconfirmed(slot, request.backend, fence, context_.now());
  if (verdict.confirmed) {
    slots_.note_confirmed(slot, *verdict.confirmed);
    return fence <= state.seen;
  }
  if (state.stage == Slot::Stage::kNotOurs) return false;
  if (verdict.is_new) slots_.hurry_ownership_check();
  if (verdict.is_suspect && context_.has_leader()) {
    report_damage(request, "the fence has a term that neither the group nor another server knows");
  }
  if (fence.configuration() == configuration) {  // a new configuration is above every bump
    if (state.stage == Slot::Stage::kOwned && state.term.bump() < limits::kBumpsUsedUp / 2) {
      report_damage(request, "the fence has a term far above the owner's");
    }
    output_.slot_requests.push_back({Output::SlotRequest::Kind::kRaiseConfiguration, slot, {}});
  }
  return false;
}

bool ReplyValidator::is_plausible_watermark(const AcceptorRequest& request,
                                            const base::Version& watermark, base::Term fence) {
  const Slot& state = slots_[request.slot];
  const bool is_current = state.stage == Slot::Stage::kOwned && watermark.term == state.term;
  if (is_possible(request.slot, watermark, fence) &&
      (!is_current || watermark <= sweep_state_[request.slot].raised)) {
    return true;
  }
  report_damage(request, "the server has a GC watermark that no owner has set");
  return false;
}

bool ReplyValidator::is_plausible_read(const AcceptorRequest& request,
                                       const acceptor::Answer& answer) {
  if (answer.blank) return is_plausible_watermark(request, answer.gc_watermark, answer.fence_term);
  if (is_possible(request.slot, answer.meta.version, answer.fence_term)) return true;
  report_damage(request, "a key has a version that no owner has issued");
  return false;
}

bool ReplyValidator::is_possible(uint16_t slot, const base::Version& version,
                                 base::Term fence) const {
  if (version.term > fence) return false;
  const bool is_own = cluster::SessionId{version.term.session} == context_.self() &&
                      context_.is_for_this_worker(slot);
  return !is_own || version.counter <= slots_.counter();
}

void ReplyValidator::check_installed(const AcceptorRequest& request,
                                     const acceptor::Answer& answer) {
  suspects_.note_denial(request.slot, request.backend);
  is_plausible_watermark(request, answer.gc_watermark, request.term);
  if (answer.high_water <= slots_.counter()) return;
  report_damage(request, "the fence has a counter that the owner has not reached");
  const Slot& state = slots_[request.slot];
  // A new term resets the fence's counter.
  if (state.stage == Slot::Stage::kOwned && state.term == request.term) {
    slots_.bump_term(request.slot);
  }
}

}  // namespace quorate::quorum
