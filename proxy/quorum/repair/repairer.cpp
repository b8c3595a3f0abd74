#include "proxy/quorum/repair/repairer.h"

#include <cstdint>

#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposal_sender.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/owner_reader.h"
#include "proxy/quorum/repair/check_queue.h"
#include "proxy/quorum/repair/large_value_copier.h"

namespace quorate::quorum {

void Repairer::start(Operation& operation, ReplicaMask lagging) {
  Proposal& proposal = operation.proposal;
  if (lagging == 0 || slots_.is_term_over(operation)) return end(operation);
  const ReplicaMask accepted = operation.voted(Vote::Kind::kAccepted);
  operation.enter<Repairing>();
  if (!operation.is_sweep()) proposal.copied_to = 0;  // only a sweep continues a copy
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    Vote& vote = operation.votes[i];
    if ((proposal.copied_to & 1u << i) != 0) continue;  // the copy continues
    vote.is_outstanding = false;                        // answers to the previous step are late
    if ((lagging & 1u << i) != 0) vote.kind = Vote::Kind::kLagging;
    if (((lagging | accepted) & 1u << i) == 0) vote.kind = Vote::Kind::kNotAsked;
  }
  if (!proposal.is_state_known) return sender_.fetch(operation, accepted);
  judge(operation);
}

void Repairer::judge(Operation& operation) {
  Proposal& proposal = operation.proposal;
  if (slots_.is_term_over(operation)) return operations_.finish(operation);
  if (operation.outstanding() != 0) return;
  if (operation.voted(Vote::Kind::kOutran) != 0) {
    return proposer_.propose_state(operation, Purpose::kReconcile);
  }
  const ReplicaMask lagging = operation.voted(Vote::Kind::kLagging);
  // A large copy is left to a sweep, because clients would have to wait for the key.
  const bool is_left_to_sweep = proposal.is_state_known && !operation.is_sweep() &&
                                operation.state.form == acceptor::Form::kParts;
  if (lagging == 0 || is_left_to_sweep || proposal.attempts == UINT8_MAX) {
    return end(operation);
  }
  const bool is_large = operation.state.form == acceptor::Form::kParts;
  if (is_large && copier_.is_copying() && (lagging & ~proposal.staged) != 0) {
    return checks_.postpone(operation);
  }
  proposal.attempts = UINT8_MAX;  // the state is sent only once
  sender_.transfer(operation, lagging);
}

void Repairer::on_fetch_failed(Operation& operation) {
  const ReplicaMask sources = operation.untried_sources();
  if (sources != 0) return sender_.fetch(operation, sources);
  operations_.finish(operation);
}

void Repairer::end(Operation& operation) {
  if (!operation.is_sweep() || slots_.is_term_over(operation)) return operations_.finish(operation);
  owner_reader_.start(operation);
}

}  // namespace quorate::quorum
