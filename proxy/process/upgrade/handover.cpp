#include "proxy/process/upgrade/handover.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::process {

namespace {

constexpr std::chrono::milliseconds kHandoverStep{1};
/// The step while this process only waits to rebalance, or to try its log again, which may take
/// days.
constexpr std::chrono::milliseconds kWaitingStep{100};
/// A forward may wait for a lock or for a slow server. No command waits for this time.
constexpr base::Duration kLastForwardsTime = std::chrono::seconds(10);
constexpr base::Duration kLogRetry = std::chrono::seconds(1);
constexpr base::Duration kLongestDiskPause = std::chrono::seconds(30);

}  // namespace

Handover::Handover(uv_loop_t* loop, member::Membership& membership,
                   const control::Topology& topology, const control::Workers& workers,
                   base::Duration election_timeout, std::function<void()> publish_plan)
    : membership_(membership), timer_(loop) {
  auto* local_member = dynamic_cast<member::LocalMember*>(&membership);
  if (local_member == nullptr) return;
  // A step may need a whole election, which takes up to two timeouts.
  member_ = std::make_unique<Member>(HandoverParts{
      *local_member, topology, workers, election_timeout * 5 / 2, std::move(publish_plan)});
  if (local_member->has_log()) return;
  stage_ = Stage::kSubscribed;
  wake();
}

Handover::~Handover() { ASSERT(timer_.is_closed()); }

void Handover::close() { timer_.close(); }

// ---- Events and orders.

cluster::SessionId Handover::session() const {
  return member_ != nullptr ? member_->graceful_start.session() : cluster::SessionId{};
}

void Handover::on_map() {
  if (member_ == nullptr || timer_.is_closed()) return;
  follow_session(common::monotonic_now());
  if (is_busy() || member_->graceful_rebalance.is_wanted()) wake();
}

void Handover::follow_session(base::Instant now) {
  member_->graceful_rebalance.on_map();
  member_->graceful_start.on_map(now);
}

control::Forwarding::Calls Handover::calls() {
  if (member_ == nullptr) return {};
  return {.on_question =
              [this](uint64_t reply_to, const relay::ForwardHeader& header) {
                member_->parts.calls.on_question(reply_to, header,
                                                 common::monotonic_now() + member_->parts.timeout);
                wake();
              },
          .on_answer =
              [this](raft::MemberId from, const relay::ForwardHeader& header) {
                member_->parts.calls.on_answer(from, header);
              }};
}

void Handover::on_member_lost(raft::MemberId member) {
  if (member_ != nullptr) member_->parts.calls.on_member_lost(member);
}

void Handover::leave(std::function<void()> done) {
  if (member_ == nullptr) return done();
  on_left_ = std::move(done);
  wants_log_ = false;
  wake();
}

void Handover::when_subscribed(std::function<void()> done) {
  on_subscribed_ = std::move(done);
  wake();
}

void Handover::when_voting(OnVoting done) {
  on_voting_ = std::move(done);
  wake();
}

std::optional<std::string> Handover::refusal_for_upgrade() const {
  if (member_ != nullptr && member_->parts.local_member.stopped()) {
    return "a new process could not open the log: " + member_->parts.local_member.stopped()->text;
  }
  if (has_given_up_ || is_giving_up() || stage_ == Stage::kCatchingUp ||
      (stage_ == Stage::kSubscribed && wants_log_ && !retry_at_)) {
    return "this process is still taking back its place in the cluster; try again";
  }
  const member::MemberStatus now = membership_.member_status();
  if (now.is_disk_stalled) return "a new process could not open the log: the disk is stalled";
  if (now.has_leader || !now.outdated.empty() || !now.stopped.empty()) return std::nullopt;
  return "this proxy reaches no leader, so a new process would get no map; see quorate status";
}

void Handover::give_up() {
  has_given_up_ = true;
  wants_log_ = false;
  wake();
}

void Handover::take_back() {
  has_given_up_ = false;
  wants_log_ = !on_left_ && !has_begun_stop_;
  wake();
}

// ---- Steps.

void Handover::wake() {
  if (!std::exchange(is_stepping_, true)) timer_.repeat({}, kHandoverStep, [this] { step(); });
}

bool Handover::is_busy() const {
  if (on_left_ || on_subscribed_ || on_voting_) return true;
  if (member_ == nullptr) return false;
  if (member_->parts.local_member.must_demote()) return true;
  const bool is_steady = stage_ == Stage::kVoting
                             ? !has_given_up_
                             : stage_ == Stage::kSubscribed && (!wants_log_ || retry_at_);
  return !is_steady || member_->parts.calls.has_questions() ||
         member_->graceful_start.is_under_way() || member_->graceful_rebalance.is_under_way();
}

// Each callback may close() this object.
void Handover::step() {
  const base::Instant now = common::monotonic_now();
  if (on_subscribed_ && (has_log() || membership_.member_status().has_leader)) {
    std::exchange(on_subscribed_, nullptr)();
  }
  if (member_ != nullptr && !timer_.is_closed()) {
    member_->graceful_start.step(now);
    member_->graceful_stop.step(now);
    step_rebalance(now);
    member_->parts.calls.step(now);
    step_log(now);
  }
  const bool is_voting = stage_ == Stage::kVoting || stage_ == Stage::kLastForwards;
  if (!timer_.is_closed() && on_voting_ && !on_subscribed_ && is_voting)
    end_log_takeover(std::nullopt);
  if (!timer_.is_closed() && on_left_) step_leaving(now);
  if (timer_.is_closed()) return;
  if (is_busy()) return wake();
  timer_.stop();
  is_stepping_ = false;
  if ((stage_ == Stage::kSubscribed && wants_log_ && retry_at_) ||
      (member_ != nullptr && member_->graceful_rebalance.is_wanted())) {
    timer_.start(kWaitingStep, [this] { step(); });
  }
}

void Handover::step_rebalance(base::Instant now) {
  const bool stays = (stage_ == Stage::kVoting || stage_ == Stage::kLastForwards) &&
                     !has_given_up_ && !has_begun_stop_ && !on_left_;
  if (stays && !member_->graceful_start.is_under_way())
    member_->graceful_rebalance.begin_if_due(now);
  member_->graceful_rebalance.step(now);
}

void Handover::step_log(base::Instant now) {
  member::LocalMember& local_member = member_->parts.local_member;
  const auto enter = [&](Stage stage, base::Duration limit) {
    stage_ = stage;
    deadline_ = now + limit;
  };
  if (local_member.must_demote() && !is_giving_up() && !on_voting_) demote(now);
  if (has_given_up_ && !has_begun_stop_ && !is_giving_up() && local_member.has_log()) {
    local_member.subscribe();
    enter(Stage::kFindingVoter, member_->parts.timeout);
  }
  switch (stage_) {
    case Stage::kVoting: return;
    case Stage::kFindingVoter:
      if (member_->graceful_rebalance.is_under_way()) return;
      if ((!local_member.is_subscribed() || member_->graceful_start.is_under_way()) &&
          now < deadline_)
        return;
      if (local_member.is_subscribed()) local_member.forward_as_observer();
      stage_ = Stage::kStopping;
      return member_->graceful_stop.begin(true, now);
    case Stage::kStopping:
      if (!member_->graceful_stop.is_under_way())
        enter(Stage::kLastReplies, member_->parts.timeout);
      return;
    case Stage::kLastReplies:
      if (!local_member.forwarder().is_voter_idle() && now < deadline_) return;
      local_member.close_log();
      common::log_info("log closed: this process goes on as an observer");
      stage_ = Stage::kSubscribed;
      follow_session(now);
      return member_->parts.publish_plan();
    case Stage::kSubscribed:
      if (wants_log_ && now >= retry_at_.value_or(now)) open_log(now);
      return;
    case Stage::kCatchingUp:
      if (const auto why = local_member.voter_problem()) {
        local_member.close_log();
        return end_log_takeover(why);
      }
      // An outdated Voter never gets a session, but it votes.
      if (!on_voting_ && !membership_.member_status().outdated.empty()) {
        return enter(Stage::kLastForwards, {});
      }
      if (session() == cluster::SessionId{} || member_->graceful_start.is_under_way()) return;
      return enter(Stage::kLastForwards, kLastForwardsTime);
    case Stage::kLastForwards:
      if (!local_member.forwarder().is_observer_idle() && now < deadline_) return;
      local_member.unsubscribe();
      stage_ = Stage::kVoting;
      return;
  }
}

/// The pause doubles while the disk fails again and again, so that the member does not flap.
void Handover::demote(base::Instant now) {
  member_->parts.local_member.demote();
  const bool is_repeated = now < demoted_at_ + 2 * kLongestDiskPause;
  disk_pause_ = std::clamp(is_repeated ? 2 * disk_pause_ : kLogRetry, kLogRetry, kLongestDiskPause);
  demoted_at_ = now;
  retry_at_ = now + disk_pause_;
  stage_ = Stage::kSubscribed;
  follow_session(now);
  member_->parts.publish_plan();
}

void Handover::open_log(base::Instant now) {
  member::LocalMember& local_member = member_->parts.local_member;
  const bool has_stopped = local_member.stopped().has_value();
  if (has_stopped && (on_voting_ || member::is_final_stop(local_member.stopped()->kind)))
    return end_log_takeover(local_member.stopped()->text);
  // The new process of an upgrade has no clients yet, so it may wait for the disk.
  const auto opened = on_voting_ ? local_member.open_log() : local_member.reopen_log(now);
  if (has_stopped && opened && !opened.value()) {
    retry_at_ = now + kWaitingStep;
    return;
  }
  if (!opened && on_voting_) return end_log_takeover(opened.error());
  if (!opened) {
    retry_at_ = now + kLogRetry;
    if (std::exchange(log_problem_, opened.error()) == opened.error()) return;
    return common::log_error(
        "cannot open the log; this process goes on as an observer and tries again",
        {{"why", opened.error()}});
  }
  retry_at_.reset();
  log_problem_.clear();
  if (!opened.value()) return;
  stage_ = Stage::kCatchingUp;
  member_->parts.publish_plan();
}

void Handover::end_log_takeover(const std::optional<std::string>& problem) {
  if (problem) {
    stage_ = Stage::kSubscribed;
    wants_log_ = false;
    if (!on_voting_)
      common::log_error("cannot be the member; this process goes on as an observer",
                        {{"why", *problem}});
  }
  if (on_voting_) std::exchange(on_voting_, nullptr)(problem);
}

void Handover::step_leaving(base::Instant now) {
  if (is_giving_up() || member_->graceful_start.is_under_way() ||
      member_->graceful_rebalance.is_under_way())
    return;
  if (!std::exchange(has_begun_stop_, true) && has_log()) member_->graceful_stop.begin(false, now);
  member_->graceful_stop.step(now);
  if (!member_->graceful_stop.is_under_way()) std::exchange(on_left_, nullptr)();
}

}  // namespace quorate::process
