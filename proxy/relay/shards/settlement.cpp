#include "proxy/relay/shards/settlement.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"

namespace quorate::relay {

using link::Link;

namespace {

constexpr base::Duration kWaitForFormerPrimary = std::chrono::milliseconds(500);
constexpr base::Duration kLookAtFormerPrimary = std::chrono::milliseconds(1);
constexpr size_t kMaxClosedLinks = 4096;

bool has_unanswered_write(const Link& link) {
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    if (link.pendings()[i].is_write && !link.pendings()[i].is_blocking) return true;
  }
  return false;
}

}  // namespace

void Settlement::adopt(const ShardPlan& plan, bool is_new_primary_term) {
  link::Backend& primary = core_.backends[plan.primary];
  has_failover_target_ = plan.has_failover_target;
  lacks_copies_ = plan.lacks_copies;
  const uint64_t fence = core_.backends.migration_of(primary).fence;
  if (std::exchange(migration_fence_, fence) != fence && primary_ != nullptr)
    fenced_at_ = core_.turn.now();
  markers_.adopt({plan.primary, plan.view, plan.since, plan.awaited}, is_new_primary_term,
                 plan.is_promoted);
  if (is_new_primary_term && !markers_.is_settling()) finish();
  link::Backend* before = std::exchange(primary_, &primary);
  if (before != nullptr) before->history = 0;
  primary.history = markers_.history();
  if (!is_new_primary_term || !markers_.is_settling()) return;

  former_ = before;
  former_->has_requests_in_doubt = false;
  primary.has_requests_in_doubt = !mutated(SettlementMutation::kHeldCommandOvertakes);
  promoted_at_ = core_.turn.now();
  std::string ping;
  wire::append_command(ping, {wire::own_spelling("PING"), std::to_string(plan.since)});
  core_.requests.append(primary.ack_feed(), ping);
}

void Settlement::on_link_closing(Link& link, LinkLoss loss, AckTracker::Round next_round) {
  closed_links_.push_back(link.opening());
  forget_closed_links(kMaxClosedLinks);
  const link::Backend& server = core_.backends.of(link);
  if (!is_possible() && &server != former_) return;
  if (loss != LinkLoss::kUnwanted || !server.available()) core_.uploads.dispatch_again(link);
  requests_.take_from(link, loss, receiver_);
  if (!needs_round()) return;
  alive_round_ = next_round;
  primary_->has_requests_in_doubt = true;
}

void Settlement::forget_closed_links(size_t kept) {
  for (; closed_links_.size() > kept; closed_links_.pop_front())
    markers_.forget(closed_links_.front());
}

void Settlement::advance(AckTracker::Round released) {
  if (former_ != nullptr) {
    const base::Instant limit = promoted_at_ + primary_->limits().wait_limit();
    const bool awaits_pong =
        markers_.is_settling() && !markers_.has_pong() && core_.turn.now() < limit;
    if (!awaits_former_primary() && !awaits_pong) return finish();
    core_.turn.wake_at(limit);
  } else if (released >= alive_round_) {
    return end(
        [](const InDoubtRequest& one) { return one.reply ? Applied::kYes : Applied::kUnknown; });
  }
  requests_.expire(former_ != nullptr ? *former_ : *primary_);
  core_.turn.wake_at(requests_.deadline());
  if (is_idle()) primary_->has_requests_in_doubt = false;
}

bool Settlement::awaits_former_primary() {
  const bool is_late = core_.turn.now() >= promoted_at_ + kWaitForFormerPrimary;
  bool awaits = false;
  std::vector<Link*> ended;
  former_->for_each_link([&](Link& link) {
    if (link.is_for_busy_server() || !has_unanswered_write(link)) return;
    if (is_late || !link.wants_reading) return ended.push_back(&link);
    awaits = true;
  });
  for (Link* link : ended) core_.closer.give_up(*link);
  if (awaits) core_.turn.wake_in(kLookAtFormerPrimary);
  return awaits;
}

void Settlement::finish() {
  if (former_ == nullptr && !requests_.empty()) requests_.give_up(*primary_);
  end([this](const InDoubtRequest& one) {
    const Applied outcome = markers_.outcome_of(one.place);
    // A migration may have copied the first attempt from the former primary to a new owner.
    const bool may_be_copied = one.pending.arrival <= fenced_at_;
    return outcome == Applied::kNo && may_be_copied ? Applied::kUnknown : outcome;
  });
}

void Settlement::end(const InDoubtRequests::Judge& judge) {
  link::Backend* former = std::exchange(former_, nullptr);
  primary_->has_requests_in_doubt = false;
  alive_round_ = kNoRound;
  if (!requests_.empty())
    requests_.settle(former != nullptr ? *former : *primary_, judge, markers_.history(),
                     lacks_copies_);
  if (!requests_.empty()) core_.turn.wake_at(requests_.deadline());
  markers_.end_settlement();
  if (former != nullptr) core_.closer.give_up(primary_->ack_feed());
}

}  // namespace quorate::relay
