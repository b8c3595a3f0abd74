#include "proxy/quorum/operation.h"

#include "backends/wire/resp_cursor.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

bool is_one_reply(std::string_view bytes) {
  wire::RespCursor cursor(bytes);
  return !cursor.skip().empty() && cursor.at_end();
}

bool runs_on_one(const Operation& operation) {
  return operation.proposal.kind == Proposal::Kind::kCommand &&
         operation.plan.kind == redis::Plan::Kind::kState;
}

bool is_certainly_unapplied(const Operation& operation) {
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

bool may_be_applied(const Operation& operation) {
  if (const auto* grouped = std::get_if<Grouped>(&operation.stage))
    return may_be_applied(*grouped->group);
  const bool is_proposed = operation.is<Proposing>() &&
                           operation.proposal.purpose == Purpose::kClient &&
                           !is_certainly_unapplied(operation);
  return !operation.command.changes_nothing() &&
         (is_proposed || operation.is<Forwarded>() || operation.identity.is_query ||
          operation.attempt.is_withdrawing_command);
}

}  // namespace quorate::quorum
