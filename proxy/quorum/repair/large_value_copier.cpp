#include "proxy/quorum/repair/large_value_copier.h"

#include <algorithm>
#include <bit>

#include "consensus/base/release.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/repair/check_queue.h"

namespace quorate::quorum {

void LargeValueCopier::send(Operation& operation, uint8_t replica) {
  Proposal& proposal = operation.proposal;
  if ((proposal.staged & 1u << replica) != 0) return ask_adopt(operation, replica);
  const bool is_waiting = proposal.copied_to != 0;
  proposal.copied_to |= bit_of(replica);
  operation.votes[replica].kind = Vote::Kind::kLagging;
  operation.votes[replica].is_outstanding = true;
  if (!is_waiting) waiting_.push_back(operation.ref());
}

void LargeValueCopier::begin_next() {
  while (copy_.number == 0 && !waiting_.empty()) {
    copy_.operation = waiting_.front();
    waiting_.pop_front();
    if (const Operation* next = operations_.find(copy_.operation)) {
      copy_.version = next->proposal.version;
    }
    Operation* operation = check_operation();
    if (operation == nullptr) continue;
    const ReplicaMask sources = operation->untried_sources();
    if (sources == 0) {
      fail_receivers(*operation, operation->proposal.copied_to, nullptr);
      continue;
    }
    copy_.number = slots_.next_counter();
    copy_.source = static_cast<uint8_t>(std::countr_zero(sources));
    copy_.receivers = operation->proposal.copied_to;
    copy_.set = operation->set;
    copy_.slot = operation->key->slot;
    copy_.cursor = "0";
    copy_.offset = 0;
    copy_.is_dump = operation->state.elements == 0;
    ask_part(*operation);
  }
}

void LargeValueCopier::on_part_answer(const AcceptorRequest& request,
                                      const acceptor::Answer* answer) {
  if (request.step != copy_.step()) return;
  Operation* operation = check_operation();
  if (operation == nullptr) return abandon_copy();
  if (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk) {  // try another source
    operation->fetch().tried |= bit_of(copy_.source);
    return abandon_copy();
  }
  if (answer->cursor == acceptor::kTooLargeForParts) {
    operation->state.elements = 0;
    return abandon_copy();
  }
  copy_.cursor.assign(answer->cursor);
  copy_.elements.assign(answer->reply);
  copy_.element_count = static_cast<uint32_t>(answer->elements);
  copy_.awaited = copy_.receivers;
  const acceptor::Stage part{.term = operation->attempt.term,
                             .copy = copy_.number,
                             .type = copy_.is_dump ? acceptor::Type::kList : operation->state.type,
                             .offset = copy_.offset,
                             .elements = copy_.elements,
                             .element_count = copy_.element_count};
  for (const uint8_t i : operation->set.each(copy_.receivers)) {
    requests_.ask(*operation, i, part, About::kStage, copy_.step());
  }
}

void LargeValueCopier::on_stage_answer(const AcceptorRequest& request,
                                       const acceptor::Answer* answer) {
  if (request.step != copy_.step()) return;
  const auto bit = bit_of(request.replica);
  copy_.awaited = static_cast<ReplicaMask>(copy_.awaited & ~bit);
  Operation* operation = check_operation();
  if (operation != nullptr && (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk)) {
    copy_.receivers = static_cast<ReplicaMask>(copy_.receivers & ~bit);
    drop_staged(bit);
    fail_receivers(*operation, bit, answer);
    operation = check_operation();
  }
  if (copy_.awaited != 0) return;
  if (operation == nullptr || copy_.receivers == 0) return abandon_copy();
  const bool is_string = operation->state.type == acceptor::Type::kString;
  copy_.offset += is_string ? context_.options().part_size : copy_.element_count;
  if (copy_.cursor != "0") return ask_part(*operation);
  operation->proposal.copied_to =
      static_cast<ReplicaMask>(operation->proposal.copied_to & ~copy_.receivers);
  operation->proposal.copy = copy_.number;
  operation->proposal.staged = copy_.receivers;
  operation->proposal.pieces = copy_.is_dump ? copy_.offset : 0;
  for (const uint8_t i : operation->set.each(copy_.receivers)) {
    ++counters_.copies;
    ask_adopt(*operation, i);
  }
  copies_given_up_ = 0;
  end_copy();
}

Operation* LargeValueCopier::check_operation() {
  Operation* operation = operations_.find(copy_.operation);
  if (operation == nullptr || operation->proposal.copied_to == 0 ||
      operation->proposal.version != copy_.version) {
    return nullptr;
  }
  const bool is_repair = operation->is<Repairing>();
  if (!is_repair && !operation->is<Proposing>()) return nullptr;
  if (slots_.is_term_over(*operation) || (is_repair && context_.is_leaving())) {
    fail_receivers(*operation, operation->proposal.copied_to, nullptr);
    return nullptr;
  }
  const bool is_waited_for = is_repair && operation->next != nullptr;
  if (!is_waited_for || copies_given_up_ == limits::kCopiesGivenUp) return operation;
  ++copies_given_up_;
  checks_.postpone(*operation);
  return nullptr;
}

void LargeValueCopier::ask_part(Operation& operation) {
  const StateCopy& state = operation.state;
  const uint64_t part_size = context_.options().part_size;
  if (copy_.is_dump) {
    const acceptor::Piece piece{copy_.version, copy_.cursor, static_cast<uint32_t>(part_size),
                                operation.attempt.term, copy_.number};
    return requests_.ask(operation, copy_.source, piece, About::kPart, copy_.step());
  }
  const uint64_t fitting = part_size * state.elements / std::max<uint64_t>(state.memory, 1);
  const uint64_t count = state.type == acceptor::Type::kString
                             ? part_size
                             : std::clamp<uint64_t>(fitting, 1, limits::kPartElements);
  const acceptor::Part part{copy_.version, copy_.cursor, static_cast<uint32_t>(count),
                            context_.options().largest_reply()};
  requests_.ask(operation, copy_.source, part, About::kPart, copy_.step());
}

void LargeValueCopier::ask_adopt(Operation& operation, uint8_t replica) {
  const StateCopy& state = operation.state;
  const uint64_t pieces = operation.proposal.pieces;
  requests_.ask_vote(operation, replica,
                     acceptor::Adopt{.version = operation.proposal.version,
                                     .type = state.type,
                                     .expires_at_ms = state.expires_at_ms,
                                     .recorded = state.recorded,
                                     .copy = operation.proposal.copy,
                                     .elements = pieces != 0 ? pieces : state.elements,
                                     .is_dump = pieces != 0});
}

void LargeValueCopier::fail_receivers(Operation& operation, ReplicaMask receivers,
                                      const acceptor::Answer* answer) {
  const bool is_stale = answer != nullptr && answer->kind == acceptor::AnswerKind::kStale;
  operation.proposal.copied_to =
      static_cast<ReplicaMask>(operation.proposal.copied_to & ~receivers);
  const uint32_t step = operation.step;
  for (uint8_t i = 0; i < operation.set.count && operation.step == step; ++i) {
    if ((receivers & 1u << i) == 0) continue;
    proposer_.on_answer(operation, i, is_stale ? answer : nullptr, true);
  }
}

void LargeValueCopier::abandon_copy() {
  drop_staged(
      static_cast<ReplicaMask>(copy_.receivers | (copy_.is_dump ? bit_of(copy_.source) : 0)));
  end_copy();
}

void LargeValueCopier::drop_staged(ReplicaMask receivers) {
  acceptor::Stage nothing;
  nothing.term = copy_.version.term;
  nothing.copy = slots_.next_counter();
  for (const uint8_t i : copy_.set.each(receivers)) {
    const ReplicaSet::Replica& replica = copy_.set.replicas[i];
    requests_.send({.about = About::kUnawaited}, replica.serial,
                   {context_.options().pool, copy_.slot, replica.incarnation, {}}, nothing);
  }
}

void LargeValueCopier::end_copy() {
  // Another copy serves the replicas that joined too late or need another source.
  const Operation* operation = check_operation();
  if (operation != nullptr) waiting_.push_back(copy_.operation);
  copy_.number = 0;
  if (copy_.elements.capacity() > limits::kWarmBytes) base::release(copy_.elements);
  checks_.on_copy_ended();
}

}  // namespace quorate::quorum
