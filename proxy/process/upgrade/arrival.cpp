#include "proxy/process/upgrade/arrival.h"

#include "proxy/process/upgrade/worker_rest.h"

namespace quorate::process {

cluster::SessionId Arrival::session() const {
  const bool may_be_used = stage_ != Stage::kSlots && session_ == parts_.seat.session();
  return may_be_used ? session_ : cluster::SessionId{};
}

void Arrival::on_map(base::Instant now) {
  if (session_ == parts_.seat.session()) return;
  session_ = parts_.seat.session();
  if (stage_ == Stage::kHome) set_duty(parts_.workers, quorum::Duty::kFull);
  stage_ = Stage::kDone;
  if (session_ == cluster::SessionId{} || !parts_.topology.has_replicas()) return;
  asked_ = other_owners(parts_.topology.map(), session_);
  if (asked_.empty()) return parts_.publish_plan();
  stage_ = Stage::kSlots;
  deadline_ = now + parts_.patience;
  parts_.calls.ask(asked_, quorum::Work::kSlots);
}

void Arrival::step(base::Instant now) {
  if (stage_ == Stage::kDone || (!parts_.calls.awaited().empty() && now < deadline_)) return;
  if (stage_ == Stage::kHome) {
    stage_ = Stage::kDone;
    return set_duty(parts_.workers, quorum::Duty::kFull);
  }
  stage_ = Stage::kHome;
  deadline_ = now + parts_.patience;
  set_duty(parts_.workers, quorum::Duty::kWithoutHome);
  parts_.publish_plan();
  for (const raft::MemberId silent : parts_.calls.awaited()) asked_.erase(silent);
  parts_.calls.ask(asked_, quorum::Work::kHome);
}

}  // namespace quorate::process
