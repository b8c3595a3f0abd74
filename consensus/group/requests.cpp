// Routes requests to the leader and their outcomes back. Requests come from this process, its
// observers, other members and the EjectionVote.
//
//               ┌── retry: no leader has accepted ──┐
//               ▼                                   │
//   start ─► kWaiting ──► another member leads ──► kForwarded ──► its reply, or timeout: unknown
//               │     └─► this member leads ─────► kProposed ───► committed: applied or rejected
//               └── timeout: refused
//
// A forwarded request names a term. Only that term's leader carries the request out, and only once
// even if it arrives twice, so a refusal is final. The outcome is unknown after a lost connection,
// a timeout, or a restart of the leader.
#include <algorithm>

#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/group.h"
#include "consensus/group/mutation.h"

namespace quorate::group {
namespace {

using Reason = Refused::Reason;

constexpr Duration kRetryInterval = std::chrono::milliseconds(25);
constexpr Duration kOwnRetryInterval = std::chrono::milliseconds(200);
constexpr size_t kForwardsKept = 4096;

const char* to_text(raft::ChangeError error) {
  switch (error) {
    case raft::ChangeError::kEmpty: return "nothing would change";
    case raft::ChangeError::kJoint: return "another change of the members is under way";
    case raft::ChangeError::kAlreadyMember: return "it belongs to the cluster already";
    case raft::ChangeError::kNotLearner: return "only a learner can be promoted";
    case raft::ChangeError::kNotMember: return "it does not belong to the cluster";
    case raft::ChangeError::kNoVoter: return "nobody would be left to vote";
    case raft::ChangeError::kTooMany: return "the cluster would have too many members";
    case raft::ChangeError::kBadAddress: return "invalid address";
  }
  return "invalid membership change";
}

/// The peer port compares certificates with the names in the map.
bool renames_another(const Request& request, MemberId sender, const cluster::ClusterMap& map) {
  const auto* told = std::get_if<cluster::DescribeMember>(std::get_if<cluster::Change>(&request));
  if (told == nullptr || told->member == sender) return false;
  const auto member = map.members.find(told->member);
  return member != map.members.end() && member->second.name != told->name;
}

}  // namespace

void Group::start(Origin origin, Request what) {
  if (pending_.size() >= options_.max_requests) {
    return finish(origin, Refused{Reason::kBusy, "too many requests are under way"});
  }
  const auto* member = std::get_if<OfMember>(&origin);
  if ((member != nullptr || std::holds_alternative<OfObserver>(origin)) &&
      renames_another(what, member != nullptr ? member->member : MemberId{}, map_)) {
    return finish(origin, Refused{Reason::kInvalid, "only a member itself may change its name"});
  }
  const uint64_t id = ++last_request_;
  pending_.emplace(id, Pending{.origin = origin,
                               .what = std::move(what),
                               .deadline = now_ + options_.request_timeout});
  next_expiry_ = std::min(next_expiry_, now_ + options_.request_timeout);
  route(id);
}

/// Returns true if the request neither waits nor is forwarded. A request is forwarded at most once.
/// The evidence of the EjectionVote and of the VersionTracker ages, and they decide again.
bool Group::is_for_this_leader(const Origin& origin) {
  const auto* own = std::get_if<Own>(&origin);
  return std::holds_alternative<OfMember>(origin) ||
         std::holds_alternative<EjectionVote::Subject>(origin) ||
         (own != nullptr && (*own == Own::kClusterVersion || *own == Own::kOwners));
}

void Group::route(uint64_t id) {
  Pending& pending = pending_.at(id);
  const bool stays = is_for_this_leader(pending.origin);
  if (outdated_)
    return finish(id, Refused{stays ? Reason::kNoLeader : Reason::kInvalid, *outdated_});
  if (leads_)
    return std::visit([&](const auto& what) { carry_out(id, pending, what); }, pending.what);
  if (stays) return finish(id, Refused{Reason::kNoLeader, "this member does not lead"});
  // The request waits until this leader is reachable again, or a new leader is elected. An outdated
  // leader is about to transfer the leadership.
  const cluster::Program* program = leader_ ? versions_.program_of(*leader_) : nullptr;
  if (program == nullptr || program->cluster_version < map_.cluster_version ||
      unreachable_.contains(*leader_)) {
    pending.stage = Stage::kWaiting;
    next_retry_ = std::min(next_retry_, now_ + kRetryInterval);
    return;
  }
  if (auto refused = refusal_to_send(pending.what, *program))
    return finish(id, *std::move(refused));
  pending.stage = Stage::kForwarded;
  pending.target = *leader_;
  send(*leader_, Forward{term_, life_, id, pending.what});
}

// ---- On the leader.

void Group::carry_out(uint64_t id, Pending& pending, const cluster::Change& change) {
  if (const auto refusal = cluster::refusal_for(map_, change)) {
    // The map of a new leader may still lack committed changes, most of all after a restart.
    if (map_.index < inherited_)
      return refuse(id, pending, {raft::RefusalReason::kNotReady, self_, {}});
    return finish(id, Refused{Reason::kInvalid, refusal->text});
  }
  if (const auto* raise = std::get_if<cluster::RaiseVersion>(&change)) {
    if (auto refused = refusal_of(*raise)) return finish(id, *std::move(refused));
  }
  const auto index = raft_.propose(raft::ProposalId{id}, cluster::encode(change), now_);
  if (!index) return refuse(id, pending, index.error());
  await(id, pending, index.value());
}

void Group::carry_out(uint64_t id, Pending& pending, const raft::Change& change) {
  for (const auto& step : change) {
    // Member ids must come from the map, so that no id is used twice.
    const auto* add = std::get_if<raft::AddLearner>(&step);
    if (add == nullptr || map_.members.contains(add->id)) continue;
    return finish(id, Refused{Reason::kInvalid, "there is no such member: add it first"});
  }
  const auto index = raft_.change_membership(raft::ProposalId{id}, change, now_);
  if (!index) return refuse(id, pending, index.error());
  await(id, pending, index.value());
}

/// Marks the request as proposed. Raft reports its outcome and handles its timeout.
void Group::await(uint64_t id, Pending& pending, Index index) {
  pending.stage = Stage::kProposed;
  pending.deadline = base::kNever;
  pending.index = index;
  proposed_[index] = id;
}

void Group::carry_out(uint64_t id, Pending& pending, const TransferLeadership& transfer) {
  if (transfer.target == self_) return finish(id, Done{});
  const auto term = raft_.transfer_leadership(transfer.target, now_);
  if (!term) return refuse(id, pending, term.error());
  pending.stage = Stage::kTransfer;
  pending.target = transfer.target;
  pending.term = term.value();
  pending.deadline = now_ + 4 * options_.raft.election_timeout;
  next_expiry_ = std::min(next_expiry_, pending.deadline);
}

void Group::refuse(uint64_t id, Pending& pending, const raft::Refusal& refusal) {
  switch (refusal.reason) {
    case raft::RefusalReason::kNotLeader:
    case raft::RefusalReason::kTransferring:
    case raft::RefusalReason::kNotReady:
      if (is_for_this_leader(pending.origin)) {
        return finish(id, Refused{Reason::kNoLeader, "the leader is changing"});
      }
      pending.stage = Stage::kWaiting;
      next_retry_ = std::min(next_retry_, now_ + kRetryInterval);
      return;
    case raft::RefusalReason::kOverloaded:
      return finish(id, Refused{Reason::kBusy, "too much is waiting to be committed"});
    case raft::RefusalReason::kTooLarge:
      return finish(id, Refused{Reason::kInvalid, "the change is too large"});
    case raft::RefusalReason::kChangeInProgress:
      return finish(id, Refused{Reason::kBusy, "another change of the members is under way"});
    case raft::RefusalReason::kInvalidChange:
      return finish(id, Refused{Reason::kInvalid,
                                to_text(refusal.change_error.value_or(raft::ChangeError::kEmpty))});
    case raft::RefusalReason::kNotCaughtUp:
      return finish(id, Refused{Reason::kBusy, "the member is too far behind to vote"});
    case raft::RefusalReason::kNotVoter:
      return finish(id, Refused{Reason::kInvalid, "only a voter can lead"});
  }
}

void Group::handle(MemberId from, const Forward& message) {
  Forwards& known = forwards_[from];
  if (known.life != message.life) known = {message.life, {}};
  // Ignore a duplicate. The first copy may have been carried out, and gets the reply.
  const bool forgotten =
      known.seen.size() >= kForwardsKept && message.request < *known.seen.begin();
  const bool again = forgotten || !known.seen.insert(message.request).second;
  if (again && !mutated(Mutation::kForwardTwice)) return;
  if (known.seen.size() > kForwardsKept) known.seen.erase(known.seen.begin());
  const OfMember origin{from, message.life, message.request};
  if (!leads_ || message.term != term_) {
    if (message.term <= last_life_term_) return finish(origin, Unknown{});
    return finish(origin, Refused{Reason::kNoLeader, "this member does not lead"});
  }
  start(origin, message.what);
}

void Group::take_ended(const raft::ProposalEnd& end) {
  const uint64_t id = raft::number(end.id);
  const auto found = pending_.find(id);
  if (found == pending_.end()) return;
  if (std::holds_alternative<raft::Committed>(end.outcome)) {
    // The result is known, unless this member skipped the entry by installing a snapshot.
    const auto& applied = found->second.applied;
    return finish(id, applied ? *applied : Outcome(Unknown{}));
  }
  if (std::holds_alternative<raft::Lost>(end.outcome)) {
    return finish(id, Refused{Reason::kNoLeader, "the leader has changed"});
  }
  finish(id, Unknown{});
}

// ---- On the forwarding member.

void Group::handle(MemberId, const ForwardEnd& message) {
  const auto found = pending_.find(message.request);
  if (message.life != life_ || found == pending_.end()) return;
  Pending& pending = found->second;
  if (pending.stage != Stage::kForwarded) return;
  const auto* refused = std::get_if<Refused>(&message.outcome);
  if (refused != nullptr && refused->reason == Reason::kNoLeader) {
    // The request had no effect, so it can be retried at another leader under a new number.
    Pending again = std::move(pending);
    pending_.erase(found);
    again.stage = Stage::kWaiting;
    pending_.emplace(++last_request_, std::move(again));
    next_retry_ = std::min(next_retry_, now_ + kRetryInterval);
    return;
  }
  finish(message.request, message.outcome);
}

void Group::give_up_forwarded(MemberId target) {
  std::vector<uint64_t> lost;
  for (const auto& [id, pending] : pending_) {
    if (pending.stage == Stage::kForwarded && pending.target == target) lost.push_back(id);
  }
  for (const uint64_t id : lost) finish(id, Unknown{});
}

// ---- Outcomes.

void Group::finish(uint64_t id, Outcome outcome) {
  const auto found = pending_.find(id);
  const Origin origin = found->second.origin;
  const auto proposed = proposed_.find(found->second.index);
  if (proposed != proposed_.end() && proposed->second == id) proposed_.erase(proposed);
  pending_.erase(found);
  if (std::holds_alternative<Unknown>(outcome) && mutated(Mutation::kUnknownMeansRefused)) {
    outcome = Refused{Reason::kBusy, "it took too long"};
  }
  finish(origin, std::move(outcome));
}

void Group::finish(const Origin& origin, Outcome outcome) {
  if (const auto* local = std::get_if<Local>(&origin)) {
    ended_.push_back({local->id, std::move(outcome)});
  } else if (const auto* observer = std::get_if<OfObserver>(&origin)) {
    feed_.answer(observer->connection, ProposeEnd{observer->request, std::move(outcome)});
  } else if (const auto* member = std::get_if<OfMember>(&origin)) {
    send(member->member, ForwardEnd{member->life, member->request, std::move(outcome)});
  } else if (const auto* own = std::get_if<Own>(&origin)) {
    finish_own(*own, outcome);
  } else {
    ejection_vote_.ended(std::get<EjectionVote::Subject>(origin));
    decision_wanted_ = true;
  }
}

void Group::retry_waiting() {
  next_retry_ = base::kNever;
  std::vector<uint64_t> waiting;
  for (const auto& [id, pending] : pending_) {
    if (pending.stage == Stage::kWaiting) waiting.push_back(id);
  }
  for (const uint64_t id : waiting) route(id);
}

void Group::expire_requests() {
  if (now_ >= next_retry_) retry_waiting();
  if (now_ < next_expiry_) return;
  next_expiry_ = base::kNever;
  std::vector<uint64_t> over;
  for (const auto& [id, pending] : pending_) {
    if (now_ >= pending.deadline) {
      over.push_back(id);
    } else {
      next_expiry_ = std::min(next_expiry_, pending.deadline);
    }
  }
  for (const uint64_t id : over) {
    const Pending& pending = pending_.at(id);
    if (pending.stage == Stage::kWaiting) {
      finish(id, Refused{Reason::kNoLeader, "no leader is reachable"});
    } else {
      finish(id, Unknown{});
    }
  }
}

/// Ends leadership transfers after a new term has begun. A transfer succeeded if its target leads.
void Group::end_transfers() {
  std::vector<uint64_t> over;
  for (const auto& [id, pending] : pending_) {
    if (pending.stage == Stage::kTransfer && term_ > pending.term && leader_) over.push_back(id);
  }
  for (const uint64_t id : over) {
    const bool reached = leader_ == pending_.at(id).target;
    finish(id,
           reached ? Outcome(Done{}) : Outcome(Refused{Reason::kBusy, "another member leads now"}));
  }
}

// ---- This process's own requests.

bool Group::may_start_own() const {
  return map_.index >= std::max<Index>(own_index_, 1) && now_ >= next_own_ && !removed_;
}

/// Requests the cluster's id, this member's name and release, and this process's session, if the
/// map lacks them.
void Group::start_own_requests() {
  if (!may_start_own()) return;
  const auto want = [&](Own own, cluster::Change change) {
    if (own_.insert(own).second) start(own, std::move(change));
  };
  const auto member = map_.members.find(self_);
  if (leads_ && !map_.cluster && !own_.contains(Own::kFound)) {
    want(Own::kFound, cluster::FoundCluster{{random_.next(), random_.next() | 1}});
  }
  if (member == map_.members.end()) return;
  if (member->second.name.empty() && !process_.name.empty() && !name_refused_) {
    want(Own::kDescribe, cluster::DescribeMember{self_, process_.name, member->second.address});
  }
  if (process_.must_open(map_, session_)) want(Own::kSession, process_.opening(map_, self_));
  if (member->second.release != process_.program.release) {
    const cluster::Change release = cluster::NoteRelease{self_, process_.program.release};
    if (!cluster::validate(map_, release)) want(Own::kRelease, release);
  }
}

void Group::finish_own(Own own, const Outcome& outcome) {
  own_.erase(own);
  if (const auto* done = std::get_if<Done>(&outcome)) {
    own_index_ = std::max(own_index_, done->index);
    return;
  }
  next_own_ = now_ + kOwnRetryInterval;
  const auto* refused = std::get_if<Refused>(&outcome);
  const bool for_good = refused != nullptr && refused->reason != Reason::kNoLeader &&
                        refused->reason != Reason::kBusy;
  // Another member has the name. An operator must resolve the conflict.
  if (own == Own::kDescribe && for_good) name_refused_ = true;
}

}  // namespace quorate::group
