// Screening: every answer of a server is checked before it is used. An answer that no correct
// server can give counts as a refusal, so that the other members go on, and the server is named.
//
//   a fence       is not of a configuration that the group has not made, nor at the last bumps,
//                 unless a second server says so, too
//   a version     is not above the fence beside it; one of this worker is not above its counter
//   a floor       likewise; one of the current term is not above what this worker has raised
//   a high water  is not above this worker's counter
//
// A false number within these bounds passes here; see newest.h for what other members can refute.
#include <algorithm>

#include "proxy/replicate/state.h"

namespace quorate::replicate {

void Coordinator::State::accuse(const Question& question, std::string_view what) {
  suspects_.accuse({question.backend, question.slot, what}, now_.instant);
}

void Coordinator::State::on_answer(RequestId id, const acceptor::Answer& answer) {
  Question question;
  if (!take(id, question)) return;
  if (answer.kind == acceptor::AnswerKind::kBroken) {
    // Only the fence can break an install. Other scripts also fail by what clients send.
    if (question.about == Question::About::kInstall) accuse(question, "its fence cannot be read");
    if (question.is_copy || !answer.reply.empty()) note_error(question, answer.reply);
    return on_no_answer(question, false);
  }
  if (answer.kind == acceptor::AnswerKind::kError || answer.kind == acceptor::AnswerKind::kNack) {
    note_error(question, answer.reply);
  }
  if (!silent_.empty()) silent_.erase(question.backend);
  if (is_credible(question, answer)) return use_answer(question, answer);
  acceptor::Answer refusal;
  refusal.kind = acceptor::AnswerKind::kNoFence;
  use_answer(question, refusal);
}

bool Coordinator::State::is_credible(const Question& question, const acceptor::Answer& answer) {
  using About = Question::About;
  using Kind = acceptor::AnswerKind;
  const About about = question.about;
  if (about == About::kFence || about == About::kPurge || about == About::kScan) return true;
  if (answer.kind == Kind::kOtherConfiguration && mutated(Mutation::kReaderIgnoresConfiguration)) {
    return true;
  }
  if (answer.floor != base::Term{} && !is_credible_fence(question, answer.floor)) return false;
  if (mutated(Mutation::kBelieveAnyVersion)) return true;
  const Slot& state = slots_[question.slot];
  switch (answer.kind) {
    case Kind::kOk: return answer.floor == base::Term{} || is_credible_read(question, answer);
    case Kind::kDuplicate:
      if (about == About::kInstall) check_installed(question, answer);
      return true;
    case Kind::kStale:
      if (about != About::kInstall || answer.floor > question.term) return true;
      accuse(question, "it refuses a term that is above its fence");
      return false;
    case Kind::kOld:
      if (is_possible(question.slot, answer.version, state.term)) return true;
      accuse(question, "a key has a version that no owner has given");
      return false;
    case Kind::kOldSequence:
      if (answer.high_water <= counter_) return true;
      accuse(question, "its fence has a counter that the owner has not reached");
      return false;
    default: return true;
  }
}

/// Returns false if a server whose fence holds `fence` cannot have been sent `version`.
bool Coordinator::State::is_possible(uint16_t slot, const base::Version& version,
                                     base::Term fence) const {
  if (version.term > fence) return false;
  const bool is_own = cluster::SessionId{version.term.session} == self_ && is_ours(slot);
  return !is_own || version.counter <= counter_;
}

bool Coordinator::State::is_credible_floor(const Question& question, const base::Version& floor,
                                           base::Term fence) {
  const Slot& state = slots_[question.slot];
  const bool is_current = state.stage == Slot::Stage::kOwned && floor.term == state.term;
  if (is_possible(question.slot, floor, fence) && (!is_current || floor <= state.sweep.raised)) {
    return true;
  }
  accuse(question, "it has a floor of deleted keys that no owner has set");
  return false;
}

bool Coordinator::State::is_credible_read(const Question& question,
                                          const acceptor::Answer& answer) {
  if (answer.blank) return is_credible_floor(question, answer.gc_floor, answer.floor);
  if (is_possible(question.slot, answer.meta.version, answer.floor)) return true;
  accuse(question, "a key has a version that no owner has given");
  return false;
}

/// Checks the rest of a fence that holds the term which was asked for.
void Coordinator::State::check_installed(const Question& question, const acceptor::Answer& answer) {
  suspects_.hear_denial(question.slot, question.backend);
  is_credible_floor(question, answer.gc_floor, question.term);
  if (answer.high_water <= counter_) return;
  accuse(question, "its fence has a counter that the owner has not reached");
  const Slot& state = slots_[question.slot];
  // A new term sets the counter back.
  if (state.stage == Slot::Stage::kOwned && state.term == question.term) self_bump(question.slot);
}

bool Coordinator::State::is_credible_fence(const Question& question, base::Term fence) {
  if (mutated(Mutation::kBelieveAnyFence)) return true;
  const uint16_t slot = question.slot;
  const Slot& state = slots_[slot];
  if (fence <= std::max(state.seen, state.term)) return true;
  if (cluster::SessionId{fence.session} == self_ && is_ours(slot)) {
    accuse(question, "its fence has a term of this proxy that it has never used");
  }
  const uint32_t configuration = table_->slot(slot).configuration;
  // A term below this one can be outbid, whether it is true or not.
  if (fence < base::Term::of(configuration, limits::kBumpsUsedUp, 0)) return true;
  const Suspects::Hearing hearing = suspects_.hear(slot, question.backend, fence, now_.instant);
  if (hearing.confirmed) {
    on_confirmed_fence(slot, *hearing.confirmed);
    return fence <= state.seen;
  }
  if (state.stage == Slot::Stage::kNotOurs) return false;
  if (hearing.is_new) patrol_.hurry(now_.instant);
  if (hearing.is_suspect && is_in_touch_) {
    accuse(question, "its fence has a term that neither the group nor another server knows");
  }
  if (fence.configuration() == configuration) {  // a new configuration outbids every bump
    if (state.stage == Slot::Stage::kOwned && state.term.bump() < limits::kBumpsUsedUp / 2) {
      accuse(question, "its fence has a term far above the owner's");
    }
    output.wishes.push_back({Output::Wish::Kind::kRaiseConfiguration, slot, {}});
  }
  return false;
}

void Coordinator::State::on_confirmed_fence(uint16_t slot, base::Term fence) {
  if (fence.configuration() <= table_->slot(slot).configuration) return note_seen(slot, fence);
  // This proxy's table is old. The term only says where commands go: kept in `seen`, it would stop
  // the slot for ever if both servers were wrong.
  Slot& state = slots_[slot];
  const cluster::SessionId session{fence.session};
  const bool is_other = session != self_ && table_->find_session(session) != nullptr;
  if (is_other || state.stage == Slot::Stage::kOwned) lose(slot);
  if (is_other) state.owner = session;
}

}  // namespace quorate::replicate
