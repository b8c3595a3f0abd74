#include "proxy/process/upgrade/graceful_stop.h"

#include <chrono>
#include <utility>

#include "proxy/common/log.h"

namespace quorate::process {

namespace {

/// Observers with an old map still forward commands here, and a closed connection would leave the
/// outcome unknown. The other owners serve the slots meanwhile.
constexpr base::Duration kLinger = std::chrono::milliseconds(300);
/// Without other owners the commands wait for this time.
constexpr base::Duration kLingerOfOnlyOwner = std::chrono::milliseconds(10);

}  // namespace

void GracefulStop::begin(bool has_successor, base::Instant now) {
  has_successor_ = has_successor;
  gave_leadership_ = gave_slots_ = false;
  began_ = now;
  enter(Stage::kLeadership, now);
}

void GracefulStop::step(base::Instant now) {
  while (stage_ != Stage::kDone) {
    const bool needs_leader = stage_ > Stage::kLeadership && stage_ <= Stage::kSession;
    if (needs_leader && !parts_.local_member.member_status().has_leader) return finish(now);
    const bool has_ended = has_ended_stage();
    if (!has_ended && now < deadline_) return;
    if (stage_ == Stage::kSession) gave_slots_ = has_ended;
    const bool is_last = stage_ == Stage::kLinger ||
                         (stage_ == Stage::kLeadership && !gives_up_slots()) ||
                         (stage_ == Stage::kSession && !gave_slots_);
    if (is_last) return finish(now);
    enter(static_cast<Stage>(static_cast<int>(stage_) + 1), now);
  }
}

void GracefulStop::enter(Stage stage, base::Instant now) {
  stage_ = stage;
  deadline_ = now + parts_.timeout;
  const auto others = other_owners(parts_.topology.map(), parts_.local_member.session());
  switch (stage) {
    case Stage::kLeadership:
      if (const auto target = parts_.local_member.transfer_target()) {
        gave_leadership_ = true;
        request(group::TransferLeadership{*target});
      }
      return;
    case Stage::kTransactions:
      set_drain_stage(parts_.workers, quorum::DrainStage::kNoTransactions);
      quiescence_.emplace(parts_.workers, quorum::OwnerWork::kTransactions);
      return;
    case Stage::kSlots:
      set_drain_stage(parts_.workers, quorum::DrainStage::kNoOperations);
      quiescence_.emplace(parts_.workers, quorum::OwnerWork::kSlots);
      return;
    case Stage::kSession:
      return request(cluster::Change(
          cluster::EndSession{parts_.local_member.session(), cluster::SessionEnd::kLeft}));
    case Stage::kPeers:
      left_at_ = parts_.local_member.map()->index;
      return parts_.calls.ask(others, quorum::OwnerWork::kSlots);
    case Stage::kLinger: deadline_ = now + (others.empty() ? kLingerOfOnlyOwner : kLinger); return;
    case Stage::kDone: return;
  }
}

bool GracefulStop::has_ended_stage() {
  switch (stage_) {
    case Stage::kLeadership: return open_requests_ == 0;
    case Stage::kTransactions:
    case Stage::kSlots: return quiescence_->is_reached();
    case Stage::kSession: return parts_.local_member.session() == cluster::SessionId{};
    case Stage::kPeers:
      return parts_.calls.awaited().empty() && parts_.local_member.has_told_observers(left_at_);
    case Stage::kLinger:
    case Stage::kDone: return false;
  }
  return false;
}

bool GracefulStop::gives_up_slots() const {
  const cluster::SessionId own = parts_.local_member.session();
  return parts_.topology.has_replicas() && parts_.topology.map().sessions.contains(own) &&
         parts_.local_member.member_status().has_leader &&
         (has_successor_ || !other_owners(parts_.topology.map(), own).empty());
}

void GracefulStop::request(group::Request request) {
  ++open_requests_;
  parts_.local_member.request(std::move(request),
                              [this](const group::Outcome&) { --open_requests_; });
}

void GracefulStop::finish(base::Instant now) {
  const bool kept_slots = stage_ > Stage::kLeadership && !gave_slots_;
  // A session that has not ended serves its slots for as long as the process runs.
  if (stage_ > Stage::kLeadership) set_drain_stage(parts_.workers, quorum::DrainStage::kServing);
  stage_ = Stage::kDone;
  quiescence_.reset();
  if (kept_slots) {
    common::log_warn(
        "slots not handed over: the cluster has not agreed in time; the other members take them as "
        "after a crash");
  }
  gave_leadership_ = gave_leadership_ && !parts_.local_member.member_status().leads;
  if (!gave_leadership_ && !gave_slots_) return;
  common::log_info("handed over",
                   {{"leadership", gave_leadership_ ? "yes" : "no"},
                    {"slots", gave_slots_ ? "yes" : "no"},
                    {"ms", static_cast<uint64_t>((now - began_) / std::chrono::milliseconds(1))}});
}

}  // namespace quorate::process
