// The owner's proposals: one version, one state, to all members; chosen once a majority has it. The
// key is held until then, or until the term is over: so the next write on it begins from what was
// chosen, never from what was there before something that may have been (rule P3).
//
//   NEEDSTATE, TORN   the member is sent the whole state of the same version, from one that has it;
//                     in parts, if it is large (copying.cpp)
//   OLD, OLDSEQ       the same state is proposed again by a new version; the command never is
//   lost              the identical message again: it is accepted once, however often it comes
//   STALE, nacks      certainly not accepted there; if a majority is full, or cannot save what it
//                     has, the client is told what they say
#include <algorithm>
#include <tuple>

#include "backends/redis/script_effects.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/assert.h"
#include "proxy/replicate/state.h"

namespace quorate::replicate {
namespace {

/// Not over in a moment, so that the client is told at once, as by a server alone.
bool is_for_long(acceptor::Nack nack) {
  return nack == acceptor::Nack::kOutOfMemory || nack == acceptor::Nack::kMisconf ||
         nack == acceptor::Nack::kNoReplicas || nack == acceptor::Nack::kNoPermission;
}

/// Returns false if members are sent what a command has made, under a new version. Their answers
/// then say nothing about the command.
bool proposes_the_command(const Operation& operation) {
  return operation.purpose == Purpose::kClient && (operation.proposal == Proposal::kCommand ||
                                                   operation.plan.kind == redis::Plan::Kind::kFull);
}

/// Returns true for exactly one RESP value. More or less would shift the client's later replies.
bool is_one_reply(std::string_view bytes) {
  wire::RespCursor cursor(bytes);
  return !cursor.skip().empty() && cursor.at_end();
}

/// An error of a script may quote line breaks, which would end the reply early.
std::string as_one_line(std::string_view error) {
  std::string line(error);
  std::ranges::replace(line, '\r', ' ');
  std::ranges::replace(line, '\n', ' ');
  return line;
}

}  // namespace

void Coordinator::State::propose_deleted(Operation& operation, Purpose purpose) {
  operation.state.form = acceptor::Form::kDeleted;
  operation.state.type = acceptor::Type::kNone;
  operation.state.expires_at_ms = 0;
  operation.state.recorded.clear();
  operation.state.payload.clear();
  if (purpose == Purpose::kExpire) ++counters.expiries;
  propose_full(operation, purpose);
}

void Coordinator::State::propose_full(Operation& operation, Purpose purpose) {
  operation.proposal = Proposal::kState;
  operation.is_state_known = true;
  operation.result = {{}, operation.state.type, operation.state.expires_at_ms};
  begin_proposal(operation, purpose);
  operation.result.version = operation.version;
  for (uint8_t i = 0; i < operation.set.count; ++i) send_proposal(operation, i);
  judge_proposal(operation);
}

/// The state of `base`, by a new version. `behind`: members that are known to have another one.
void Coordinator::State::propose_renewal(Operation& operation, const base::Version& base,
                                         PlaceMask behind, Purpose purpose) {
  operation.proposal = Proposal::kRenewal;
  operation.is_state_known = false;
  operation.base = base;
  begin_proposal(operation, purpose);
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if ((behind & 1u << i) != 0) {
      operation.votes[i].kind = Vote::Kind::kLagging;
    } else {
      send_proposal(operation, i);
    }
  }
  judge_proposal(operation);
}

void Coordinator::State::propose_delta(Operation& operation) {
  operation.proposal = Proposal::kCommand;
  operation.is_state_known = false;
  operation.base = operation.key->base.version;
  if (!operation.key->is_known) operation.base = {};
  begin_proposal(operation, Purpose::kClient);
  if (operation.plan.kind == redis::Plan::Kind::kDelta) {
    for (uint8_t i = 0; i < operation.set.count; ++i) send_proposal(operation, i);
    return judge_proposal(operation);
  }
  // One runs it, the others get its state: as if they lagged.
  for (uint8_t i = 0; i < operation.set.count; ++i) operation.votes[i].kind = Vote::Kind::kLagging;
  if (const int runner = runner_of(operation); runner >= 0) {
    operation.run_on = static_cast<PlaceMask>(1u << runner);
    operation.declined = static_cast<PlaceMask>(operation.declined | operation.run_on);
    send_proposal(operation, static_cast<uint8_t>(runner));
  }
  judge_proposal(operation);
}

/// Who runs a command for all: in turn, of those that answer and have not been asked for it in
/// vain, and of these the oldest servers, as they do not read what newer ones dump. -1: nobody is
/// there.
int Coordinator::State::runner_of(const Operation& operation) {
  const ReplicaSet& set = operation.set;
  int runner = -1;
  std::tuple<bool, bool, uint32_t> best;
  const uint32_t first = rotation_++;
  for (uint8_t i = 0; i < set.count; ++i) {
    const auto place = static_cast<uint8_t>((first + i) % set.count);
    const std::tuple rank(is_avoided(set.places[place]), (operation.declined & 1u << place) != 0,
                          release_of(set.places[place]));
    if (runner >= 0 && rank >= best) continue;
    runner = place;
    best = rank;
  }
  return runner;
}

void Coordinator::State::begin_proposal(Operation& operation, Purpose purpose) {
  begin_step(operation, Stage::kProposing);
  ASSERT(!is_over(operation));
  ASSERT(counter_ < base::kMaxCounter);
  operation.purpose = purpose;
  operation.attempts = 0;
  operation.copied_to = operation.staged = operation.refused_by = 0;
  operation.set.assign(*table_, operation.key->slot);
  operation.votes.fill({});
  if (!mutated(Mutation::kReuseVersion) || counter_ == 0) ++counter_;
  operation.version = {operation.term, counter_};
  // Until it is chosen, nothing is known of the key: the base stays in the operation.
  if (purpose != Purpose::kClient || !operation.command.needs_base()) {
    operation.key->is_known = false;
  }
}

/// What one member has run, no other one runs by the same version, however often it is asked.
bool Coordinator::State::runs_on_one(const Operation& operation) {
  return operation.proposal == Proposal::kCommand &&
         operation.plan.kind == redis::Plan::Kind::kState;
}

void Coordinator::State::send_proposal(Operation& operation, uint8_t place) {
  const bool whole =
      operation.proposal == Proposal::kState ||
      (operation.is_state_known &&
       (runs_on_one(operation) || operation.votes[place].kind == Vote::Kind::kLagging));
  if (whole) {
    const StateCopy& state = operation.state;
    if (state.form == acceptor::Form::kParts) return send_parts(operation, place);
    return ask(operation, place,
               acceptor::Full{operation.version, state.form, state.type, state.expires_at_ms,
                              state.recorded, state.payload});
  }
  const redis::Plan& plan = operation.plan;
  acceptor::Delta delta;
  delta.version = operation.version;
  delta.base = operation.base;
  if (operation.proposal == Proposal::kRenewal) {
    delta.expires_at_ms = operation.state.expires_at_ms;
    delta.body = acceptor::Body::kNothing;
    return ask(operation, place, delta);
  }
  delta.expires_at_ms = plan.expires_at_ms;
  delta.body = plan.body;
  delta.reply = plan.reply_from;
  delta.arguments = plan.arguments;
  delta.argument_count = plan.argument_count;
  delta.shown_keys = plan.shown_keys;
  delta.now_us = now_.wall.count();
  if (plan.kind == redis::Plan::Kind::kState) delta.largest_base = limits::kLargestState;
  ask(operation, place, delta);
}

void Coordinator::State::on_proposal_answer(Operation& operation, uint8_t place,
                                            const acceptor::Answer* answer,
                                            bool certainly_not_sent) {
  Vote& vote = operation.votes[place];
  vote.is_outstanding = false;
  if (answer == nullptr) {
    vote.kind = certainly_not_sent ? Vote::Kind::kUnsent : Vote::Kind::kMissing;
    vote.may_have_accepted |= !certainly_not_sent;
    if (mutated(Mutation::kCountMissingAsAccepted)) vote.kind = Vote::Kind::kAccepted;
  } else {
    switch (answer->kind) {
      case acceptor::AnswerKind::kOk:
      case acceptor::AnswerKind::kDuplicate: accepted(operation, place, *answer); break;
      case acceptor::AnswerKind::kNeedState:
      case acceptor::AnswerKind::kTorn: {
        ++counters.need_state;
        // A copy that did not arrive whole begins anew, but not at once.
        const bool was_staged = (operation.staged & 1u << place) != 0;
        operation.staged = static_cast<PlaceMask>(operation.staged & ~(1u << place));
        vote.kind = was_staged ? Vote::Kind::kRefused : Vote::Kind::kLagging;
        if (answer->kind == acceptor::AnswerKind::kTorn && !was_staged) {
          operation.damage.torn = static_cast<PlaceMask>(operation.damage.torn | 1u << place);
        }
        break;
      }
      case acceptor::AnswerKind::kOld:
      case acceptor::AnswerKind::kOldSequence:
        ++counters.old_sequence;
        vote.kind = Vote::Kind::kOutran;
        break;
      case acceptor::AnswerKind::kError:
        vote.kind = Vote::Kind::kErrored;
        if (!operation.has_reply && !operation.is_answered) {
          operation.reply.assign("-").append(as_one_line(answer->reply)).append("\r\n");
        }
        break;
      case acceptor::AnswerKind::kStale:
        if (on_stale(operation, place, answer->floor)) return;
        break;
      case acceptor::AnswerKind::kNack:
        vote.kind = Vote::Kind::kRefused;
        if (!is_for_long(answer->nack)) break;
        operation.refused_by = static_cast<PlaceMask>(operation.refused_by | 1u << place);
        operation.refusal = as_one_line(answer->reply);
        break;
      default: vote.kind = Vote::Kind::kRefused; break;
    }
  }
  if (operation.stage == Stage::kRepairing) return judge_repair(operation);
  judge_proposal(operation);
}

void Coordinator::State::accepted(Operation& operation, uint8_t place,
                                  const acceptor::Answer& answer) {
  operation.votes[place].kind = Vote::Kind::kAccepted;
  if (runs_on_one(operation) && operation.plan.body == acceptor::Body::kScript) {
    const redis::ScriptEffects effects = redis::effects_of(answer.meta.reply);
    if (!effects.messages.empty()) operation.plan.messages = effects.messages;
    operation.plan.may_make_key |= effects.made_key;
  }
  // A member that was sent the whole state says nothing of it.
  if (operation.proposal != Proposal::kState && answer.meta.version == operation.version) {
    operation.result = {operation.version, answer.meta.type, answer.meta.expires_at_ms};
  }
  if (operation.stage == Stage::kRepairing || !proposes_the_command(operation) ||
      operation.has_reply || operation.is_answered) {
    return;
  }
  operation.reply.clear();
  operation.has_reply =
      operation.command.finish_write(operation.plan, answer, operation.reply) &&
      (operation.plan.kind == redis::Plan::Kind::kFull || is_one_reply(operation.reply));
  operation.has_reply |= mutated(Mutation::kReplyFromAnyMember);
}

void Coordinator::State::judge_proposal(Operation& operation) {
  const PlaceMask has = votes_of(operation, Vote::Kind::kAccepted);
  if (operation.set.is_majority(has) || (has != 0 && mutated(Mutation::kAckBeforeMajority))) {
    return chosen(operation);
  }
  const PlaceMask errored = votes_of(operation, Vote::Kind::kErrored);
  if (proposes_the_command(operation) && has == 0 &&
      (operation.set.is_majority(errored) || (errored != 0 && mutated(Mutation::kErrorFromOne)))) {
    // The base is chosen, and this is what the command says of it; nothing has changed.
    if (!operation.is_answered) succeed(operation);
    return finish(operation);
  }
  if (operation.purpose == Purpose::kClient && operation.set.is_majority(operation.refused_by) &&
      certainly_nowhere(operation)) {
    if (!operation.is_answered) fail(operation, operation.refusal);
    return finish(operation);
  }
  const PlaceMask outstanding = outstanding_of(operation);
  if (is_over(operation)) {
    if (outstanding == 0) give_up(operation);
    return;
  }
  // (Who does not take its state, once that is known, is asked again after a while.)
  if (runs_on_one(operation) && errored != 0 && !operation.is_state_known) {
    if (has == 0) {
      if (outstanding == 0 && run_elsewhere(operation)) return;
    } else {
      for (uint8_t i = 0; i < operation.set.count; ++i) {
        if ((errored & 1u << i) != 0) operation.votes[i].kind = Vote::Kind::kLagging;
      }
    }
  }
  const auto lagging =
      static_cast<PlaceMask>(votes_of(operation, Vote::Kind::kLagging) & ~operation.copied_to);
  const PlaceMask outran = votes_of(operation, Vote::Kind::kOutran);
  if (operation.is_state_known && outran != 0) return propose_again(operation);
  if (operation.is_state_known && lagging != 0) {
    for (uint8_t i = 0; i < operation.set.count; ++i) {
      if ((lagging & 1u << i) == 0) continue;
      ++counters.transfers;
      send_proposal(operation, i);
    }
    return;
  }
  if ((lagging | outran) != 0 && has != 0) {
    const auto holders = static_cast<PlaceMask>(has & ~operation.fetched_from);
    if (operation.is_fetching) return;
    if (holders != 0) return fetch(operation, holders);
  }
  if (outstanding == 0) retry_later(operation);
}

// What one says of a command may be said of a state that is no longer the newest: a majority has to
// say it. One after the other, and only while all have said that they changed nothing, so that no
// two run it by the same version.
bool Coordinator::State::run_elsewhere(Operation& operation) {
  if (!certainly_nowhere(operation)) return false;
  const auto others = static_cast<PlaceMask>(operation.set.all() & ~operation.run_on);
  if (others == 0) return false;
  // The oldest first: a newer minority must not write what the majority cannot hold.
  const uint8_t next = oldest_of(operation.set, others);
  operation.run_on = static_cast<PlaceMask>(operation.run_on | 1u << next);
  send_proposal(operation, next);
  return true;
}

void Coordinator::State::fetch(Operation& operation, PlaceMask from) {
  const uint8_t place = source_of(operation, from);
  operation.is_fetching = true;
  operation.fetched_from = static_cast<PlaceMask>(operation.fetched_from | 1u << place);
  // What one runs for all has its own bound (kLargestState), and a client waits for the others.
  const uint64_t largest = runs_on_one(operation) ? 0 : options_.part_size * limits::kPartsAtOnce;
  ask(operation, place, acceptor::DumpAt{operation.version, largest}, Question::About::kFetch);
}

void Coordinator::State::on_fetch_answer(Operation& operation, uint8_t place,
                                         const acceptor::Answer* answer) {
  operation.is_fetching = false;
  const bool has_it =
      answer != nullptr && answer->kind == acceptor::AnswerKind::kOk && !answer->blank;
  if (has_it) {
    StateCopy& state = operation.state;
    state.form = answer->form;
    state.type =
        answer->form == acceptor::Form::kDeleted ? acceptor::Type::kNone : answer->meta.type;
    state.expires_at_ms = answer->meta.expires_at_ms;
    state.recorded.assign(answer->meta.reply);
    state.payload.assign(answer->state);
    state.elements = answer->elements;
    state.memory = answer->memory;
    fit_state_to_members(operation, place);
    operation.is_state_known = true;
    operation.fetched_from = static_cast<PlaceMask>(operation.fetched_from & ~(1u << place));
  }
  switch (operation.stage) {
    case Stage::kRepairing:
      if (!has_it) {
        const auto others = static_cast<PlaceMask>(votes_of(operation, Vote::Kind::kAccepted) &
                                                   ~operation.fetched_from);
        if (others != 0) return fetch(operation, others);
        note_missed(operation.key->slot, votes_of(operation, Vote::Kind::kLagging));
        return finish(operation);
      }
      return judge_repair(operation);
    default: return judge_proposal(operation);
  }
}

void Coordinator::State::propose_again(Operation& operation) {
  const Purpose purpose = operation.purpose;
  // The same state; the command is not run again.
  if (mutated(Mutation::kApplyAgain) && purpose == Purpose::kClient &&
      !operation.command.is_read() && operation.plan.kind == redis::Plan::Kind::kDelta) {
    return restart(operation);
  }
  bool may_have = false;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    may_have |= vote.may_have_accepted || vote.is_outstanding ||
                vote.kind == Vote::Kind::kAccepted || vote.kind == Vote::Kind::kMissing;
  }
  const uint8_t attempts = operation.attempts;
  propose_state(operation, purpose);
  operation.attempts = attempts;
  // What an earlier version may have done counts for what the client is told.
  if (may_have && operation.stage == Stage::kProposing) operation.votes[0].may_have_accepted = true;
}

/// The state of the proposed version, by a new one.
void Coordinator::State::propose_state(Operation& operation, Purpose purpose) {
  if (operation.state.form != acceptor::Form::kParts) return propose_full(operation, purpose);
  const auto behind = static_cast<PlaceMask>(votes_of(operation, Vote::Kind::kLagging) |
                                             votes_of(operation, Vote::Kind::kOutran));
  const PlaceMask staged = operation.staged;
  propose_renewal(operation, operation.version, behind, purpose);
  operation.staged = staged;  // the same state: it need not travel again
}

bool Coordinator::State::certainly_nowhere(const Operation& operation) {
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    const bool missing =
        vote.may_have_accepted || vote.kind == Vote::Kind::kMissing || vote.is_outstanding;
    if (missing && !mutated(Mutation::kFailedThoughMissing)) return false;
    if (vote.kind == Vote::Kind::kAccepted && !mutated(Mutation::kFailedThoughAccepted)) {
      return false;
    }
  }
  return true;
}

void Coordinator::State::retry_proposal(Operation& operation) {
  if (is_over(operation)) {
    if (outstanding_of(operation) == 0) give_up(operation);
    return;
  }
  if (operation.attempts < UINT8_MAX) ++operation.attempts;
  const PlaceMask has = votes_of(operation, Vote::Kind::kAccepted);
  const auto behind = static_cast<PlaceMask>(votes_of(operation, Vote::Kind::kLagging) |
                                             votes_of(operation, Vote::Kind::kOutran) |
                                             votes_of(operation, Vote::Kind::kErrored));
  if (behind != 0 && certainly_nowhere(operation)) return restart(operation);
  // A majority answers, and yet nobody who answers has the state: only a new term, whose first
  // touch reads a majority, says what it is.
  const bool is_waited_for = !operation.is_answered && operation.purpose == Purpose::kClient;
  const bool is_stuck = !is_waited_for && operation.copied_to == 0 &&
                        operation.set.is_majority(static_cast<PlaceMask>(has | behind)) &&
                        operation.attempts >= limits::kAttemptsBeforeSelfBump;
  if (is_stuck) {
    self_bump(operation.key->slot);
    return give_up(operation);
  }
  operation.fetched_from = 0;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote::Kind kind = operation.votes[i].kind;
    if (kind == Vote::Kind::kUnsent || kind == Vote::Kind::kMissing ||
        kind == Vote::Kind::kRefused ||
        (kind == Vote::Kind::kErrored && operation.is_state_known)) {
      send_proposal(operation, i);
    }
  }
  judge_proposal(operation);
}

void Coordinator::State::restart(Operation& operation) {
  const bool is_wanted = !operation.is_answered || operation.origin == Origin::kSweep;
  if (operation.damage.torn != 0 && is_wanted) return touch_torn(operation);
  operation.key->is_known = false;
  if (operation.is_answered) return finish(operation);
  operation.has_reply = false;
  own(operation);
}

void Coordinator::State::give_up(Operation& operation) {
  count(operation, false);
  if (operation.is_answered) return finish(operation);
  if (operation.purpose != Purpose::kClient || certainly_nowhere(operation)) {
    operation.has_reply = false;
    begin_step(operation, Stage::kRouting);
    return retry_later(operation);
  }
  tell_unknown(operation);
  finish(operation);
}

void Coordinator::State::chosen(Operation& operation) {
  end_damage(operation);
  Key& key = *operation.key;
  operation.result.version = operation.version;
  if (operation.result.present()) absent_keys_.note_made(key.hash);
  if (!is_over(operation)) {
    key.base = operation.result;
    key.known_term = operation.term;
    key.is_known = true;
  } else {
    key.is_known = false;
  }
  const auto lagging = static_cast<PlaceMask>(votes_of(operation, Vote::Kind::kLagging) |
                                              votes_of(operation, Vote::Kind::kOutran));
  if (operation.origin == Origin::kSweep) {
    if (lagging != 0 && !is_over(operation)) return begin_repair(operation, lagging);
    return end_repair(operation);
  }
  if (operation.purpose != Purpose::kClient) {
    if (operation.is_answered) return finish(operation);
    if (is_over(operation)) return give_up(operation);
    operation.has_touched = true;
    if (operation.command.is_read()) {
      note_missed(key.slot, lagging);
      return touch(operation, -1);
    }
    operation.is_plan_made = false;
    return make_plan(operation);
  }
  ++counters.writes;
  if (operation.plan.may_make_key) absent_keys_.note_made(key.hash);
  if (!operation.plan.messages.empty()) output.published.push_back(operation.plan.messages);
  if (!is_over(operation)) {
    const auto reached = static_cast<PlaceMask>(
        votes_of(operation, Vote::Kind::kAccepted) | votes_of(operation, Vote::Kind::kLagging) |
        votes_of(operation, Vote::Kind::kOutran) | outstanding_of(operation));
    note_missed(key.slot, static_cast<PlaceMask>(operation.set.all() & ~reached));
    if (operation.result.present()) {
      expect_expiry(operation.result.expires_at_ms);
    } else {
      want_pass(now_.instant + options_.sweep_pause);  // forgets it
    }
  }
  if (!operation.is_answered) {
    if (operation.has_reply) {
      succeed(operation);
    } else {
      tell_unknown(operation);  // it is done, but no member that ran it has told its reply
    }
  }
  if (lagging != 0 && !is_over(operation)) return begin_repair(operation, lagging);
  finish(operation);
}

// ---- A member that lagged behind what was chosen.

void Coordinator::State::begin_repair(Operation& operation, PlaceMask lagging) {
  const PlaceMask has = votes_of(operation, Vote::Kind::kAccepted);
  begin_step(operation, Stage::kRepairing);
  if (operation.origin != Origin::kSweep) operation.copied_to = 0;  // left to a sweep
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    Vote& vote = operation.votes[i];
    if ((operation.copied_to & 1u << i) != 0) continue;  // that goes on
    vote.is_outstanding = false;                         // answers to the step before are late
    if ((lagging & 1u << i) != 0) vote.kind = Vote::Kind::kLagging;
    if (((lagging | has) & 1u << i) == 0) vote.kind = Vote::Kind::kNotAsked;
  }
  if (!operation.is_state_known) return fetch(operation, has);
  judge_repair(operation);
}

void Coordinator::State::judge_repair(Operation& operation) {
  if (is_over(operation)) return finish(operation);
  if (outstanding_of(operation) != 0) return;
  if (votes_of(operation, Vote::Kind::kOutran) != 0) {
    return propose_state(operation, Purpose::kSettle);
  }
  const PlaceMask lagging = votes_of(operation, Vote::Kind::kLagging);
  // What takes long is a sweep's: clients wait for the key meanwhile.
  const bool is_left_to_sweep = operation.is_state_known && operation.origin != Origin::kSweep &&
                                operation.state.form == acceptor::Form::kParts;
  if (lagging == 0 || is_left_to_sweep || operation.attempts == UINT8_MAX) {
    note_missed(operation.key->slot,
                static_cast<PlaceMask>(lagging | votes_of(operation, Vote::Kind::kRefused) |
                                       votes_of(operation, Vote::Kind::kErrored) |
                                       votes_of(operation, Vote::Kind::kUnsent) |
                                       votes_of(operation, Vote::Kind::kMissing)));
    return end_repair(operation);
  }
  const bool is_large = operation.state.form == acceptor::Form::kParts;
  if (is_large && is_copying() && (lagging & ~operation.staged) != 0) return postpone(operation);
  operation.attempts = UINT8_MAX;  // once
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if ((lagging & 1u << i) == 0) continue;
    ++counters.transfers;
    send_proposal(operation, i);
  }
}

/// A sweep looks whether all have it now.
void Coordinator::State::end_repair(Operation& operation) {
  const bool looks = operation.origin == Origin::kSweep && !is_over(operation);
  looks ? touch(operation, -1) : finish(operation);
}

}  // namespace quorate::replicate
