// Proposals and their outcomes. A proposal is an entry with an index and a term. The proposal is
// committed when that entry commits, and lost when another entry commits at its index. An entry
// that is overwritten in this member's log is not lost yet: a later leader may commit a copy from
// another member (figure 3.7). A proposal that times out ends as unknown.
#include "consensus/raft/raft.h"

namespace quorate::raft {

using base::Failure;

base::Result<Index, Refusal> Raft::propose(ProposalId id, std::string command, Instant now) {
  advance_clock(now);
  if (const auto refusal = refuse_request()) return Failure{*refusal};
  if (command.size() > options_.max_command_bytes) {
    return Failure{Refusal{RefusalReason::kTooLarge, self_, {}}};
  }
  if (leader()->uncommitted_bytes >= options_.max_uncommitted_bytes) {
    return Failure{Refusal{RefusalReason::kOverloaded, self_, {}}};
  }
  const Index index = append_own(Command{std::move(command)});
  expect(id, index);
  return index;
}

/// Appends an entry of the leader's term.
Index Raft::append_own(EntryData data) {
  Leader& leading = *leader();
  auto entry = std::make_shared<const Entry>(
      Entry{hard_state_.term, log_.last_index() + 1, std::move(data)});
  const Index index = entry->index;
  leading.uncommitted_bytes += cost(*entry);
  append(std::move(entry));
  return index;
}

void Raft::expect(ProposalId id, Index index) {
  const Instant deadline = now_ + options_.proposal_timeout;
  proposals_.emplace(index, Proposal{id, hard_state_.term, deadline});
  proposals_deadline_ = std::min(proposals_deadline_, deadline);
}

/// Ends all proposals at the index of the committed entry `applied`.
void Raft::end_proposals_at(const Entry& applied) {
  const auto [first, last] = proposals_.equal_range(applied.index);
  for (auto proposal = first; proposal != last; ++proposal) {
    const bool same = proposal->second.term == applied.term;
    end(proposal->second.id,
        same ? ProposalOutcome(Committed{applied.index}) : ProposalOutcome(Lost{}));
  }
  proposals_.erase(first, last);
}

void Raft::end_proposals_through(Index index, ProposalOutcome outcome) {
  const auto last = proposals_.upper_bound(index);
  for (auto proposal = proposals_.begin(); proposal != last; ++proposal) {
    end(proposal->second.id, outcome);
  }
  proposals_.erase(proposals_.begin(), last);
}

void Raft::expire_proposals() {
  if (now_ < proposals_deadline_) return;
  proposals_deadline_ = base::kNever;
  for (auto proposal = proposals_.begin(); proposal != proposals_.end();) {
    if (now_ >= proposal->second.deadline) {
      end(proposal->second.id, Unknown{});
      proposal = proposals_.erase(proposal);
    } else {
      proposals_deadline_ = std::min(proposals_deadline_, proposal->second.deadline);
      ++proposal;
    }
  }
}

}  // namespace quorate::raft
