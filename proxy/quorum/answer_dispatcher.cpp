#include "proxy/quorum/answer_dispatcher.h"

#include "proxy/quorum/byzantine/byzantine_validator.h"
#include "proxy/quorum/gc/tombstones.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposal_sender.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/direct_reader.h"
#include "proxy/quorum/reads/owner_reader.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/repair/sweeper.h"
#include "proxy/quorum/reply_validator.h"
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

void AnswerDispatcher::on_answer(RequestId id, const acceptor::Answer& answer) {
  AcceptorRequest request;
  if (!requests_.take(id, request)) return;
  if (context_.faults().mac() == nullptr) return on_answer(request, answer, false);
  on_answer(request, byzantine_validator_.validate(request, answer), true);
}

void AnswerDispatcher::on_answer(const AcceptorRequest& request, const acceptor::Answer& answer,
                                 bool is_validated) {
  if (answer.kind == acceptor::AnswerKind::kBroken) {
    // Only a damaged fence can break an install. Clients' input can break the other scripts, too.
    if (request.about == About::kInstall)
      validator_.report_damage(request, "the fence cannot be read");
    if (request.is_copy || !answer.reply.empty()) copy_errors_.note_error(request, answer.reply);
    return on_no_answer(request, false);
  }
  if (answer.kind == acceptor::AnswerKind::kError || answer.kind == acceptor::AnswerKind::kNack) {
    copy_errors_.note_error(request, answer.reply);
  }
  servers_.note_round_trip(request.backend_index, request.backend, request.sent_at);
  if (servers_.note_answer(request.backend)) sweep_state_.on_server_back(request.backend);
  if (is_validated || validator_.is_plausible(request, answer)) {
    return dispatch(request, &answer, false);
  }
  const acceptor::Answer refusal{.kind = acceptor::AnswerKind::kNoFence};
  dispatch(request, &refusal, false);
}

void AnswerDispatcher::on_request_lost(RequestId id, bool certainly_not_sent) {
  AcceptorRequest request;
  if (!requests_.take(id, request)) return;
  if (request.is_copy && !certainly_not_sent) copy_errors_.note_error(request, {});
  on_no_answer(request, certainly_not_sent);
}

void AnswerDispatcher::on_no_answer(const AcceptorRequest& request, bool certainly_not_sent) {
  servers_.note_lost_request(request.backend);
  dispatch(request, nullptr, certainly_not_sent);
}

void AnswerDispatcher::dispatch(const AcceptorRequest& request, const acceptor::Answer* answer,
                                bool certainly_not_sent) {
  if (request.write != 0) writes_.on_answer(request, answer, certainly_not_sent);
  switch (request.about) {
    case About::kVote:
    case About::kFetch:
    case About::kLazyInstall: return dispatch_to_operation(request, answer, certainly_not_sent);
    case About::kInstall: return slots_.on_install_answer(request, answer);
    case About::kScan:
    case About::kBulk:
    case About::kPurge:
    case About::kWatermark: return sweeper_.on_answer(request, answer);
    case About::kCollect: return tombstones_.on_answer(request, answer);
    case About::kDrop:
      if (is_applied(answer) && answer->elements != 0) ++counters_.tombstones_dropped;
      return;
    case About::kPart: return copier_.on_part_answer(request, answer);
    case About::kStage: return copier_.on_stage_answer(request, answer);
    case About::kUnawaited:
    case About::kFree: return;
  }
}

void AnswerDispatcher::dispatch_to_operation(const AcceptorRequest& request,
                                             const acceptor::Answer* answer,
                                             bool certainly_not_sent) {
  Operation* operation = operations_.find(request.operation);
  if (operation == nullptr || operation->step != request.step) {
    slots_.note_if_stale(request.slot, answer);
  } else if (request.about == About::kFetch) {
    proposer_.on_fetch_answer(*operation, request.replica, answer);
  } else if (request.about == About::kLazyInstall) {
    on_lazy_install(*operation, request.replica, answer);
  } else if (operation->is<Reading>()) {
    direct_reader_.on_answer(*operation, request.replica, answer);
  } else if (operation->is<OwnerReading>()) {
    owner_reader_.on_answer(*operation, request.replica, answer);
  } else if (operation->is<Proposing>() || operation->is<Repairing>()) {
    proposer_.on_answer(*operation, request.replica, answer, certainly_not_sent);
  }
}

void AnswerDispatcher::on_lazy_install(Operation& operation, uint8_t replica,
                                       const acceptor::Answer* answer) {
  operation.votes[replica].is_outstanding = false;
  if (is_applied(answer) && !slots_.is_term_over(operation)) {
    ++counters_.lazy_installs;
    if (operation.is<OwnerReading>()) return owner_reader_.ask(operation, replica);
    return sender_.send(operation, replica);
  }
  slots_.note_if_stale(operation.key->slot, answer);
  operation.votes[replica].kind = answer == nullptr ? Vote::Kind::kUnsent : Vote::Kind::kRefused;
  if (operation.is<OwnerReading>()) return owner_reader_.judge(operation);
  proposer_.judge(operation);
}

}  // namespace quorate::quorum
