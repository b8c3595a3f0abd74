#include "proxy/process/upgrade/graceful_start.h"

#include "proxy/process/upgrade/worker_quiescence.h"

namespace quorate::process {

cluster::SessionId GracefulStart::session() const {
  const bool may_be_used = stage_ != Stage::kSlots && session_ == parts_.local_member.session();
  return may_be_used ? session_ : cluster::SessionId{};
}

void GracefulStart::on_map(base::Instant now) {
  if (session_ == parts_.local_member.session()) return;
  session_ = parts_.local_member.session();
  if (stage_ == Stage::kTransactions) set_drain_stage(parts_.workers, quorum::DrainStage::kServing);
  stage_ = Stage::kDone;
  if (session_ == cluster::SessionId{} || !parts_.topology.has_replicas()) return;
  asked_ = other_owners(parts_.topology.map(), session_);
  if (asked_.empty()) return parts_.publish_plan();
  stage_ = Stage::kSlots;
  deadline_ = now + parts_.timeout;
  parts_.calls.ask(asked_, quorum::OwnerWork::kSlots);
}

void GracefulStart::step(base::Instant now) {
  if (stage_ == Stage::kDone || (!parts_.calls.awaited().empty() && now < deadline_)) return;
  if (stage_ == Stage::kTransactions) {
    stage_ = Stage::kDone;
    return set_drain_stage(parts_.workers, quorum::DrainStage::kServing);
  }
  stage_ = Stage::kTransactions;
  deadline_ = now + parts_.timeout;
  set_drain_stage(parts_.workers, quorum::DrainStage::kNoTransactions);
  parts_.publish_plan();
  for (const raft::MemberId silent : parts_.calls.awaited()) asked_.erase(silent);
  parts_.calls.ask(asked_, quorum::OwnerWork::kTransactions);
}

}  // namespace quorate::process
