#include "proxy/process/upgrade/changeover.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::process {

namespace {

constexpr uint64_t kChangeoverStepMs = 1;
/// The step while this process only waits to try its log again, which may take days.
constexpr uint64_t kWaitingStepMs = 100;
/// A forward may wait for a lock or for a slow server. No command waits for this time.
constexpr base::Duration kLastForwardsTime = std::chrono::seconds(10);
constexpr base::Duration kLogRetry = std::chrono::seconds(1);
constexpr base::Duration kLongestDiskPause = std::chrono::seconds(30);

}  // namespace

Changeover::Member::Member(member::Seat& seat, const control::Topology& topology,
                           const control::Workers& workers, base::Duration patience,
                           std::function<void()> publish_plan)
    : calls(seat, workers), parts{seat,  topology, workers,
                                  calls, patience, std::move(publish_plan)} {}

Changeover::Changeover(uv_loop_t* loop, member::Membership& membership,
                       const control::Topology& topology, const control::Workers& workers,
                       base::Duration election_timeout, std::function<void()> publish_plan)
    : membership_(membership), timer_(new uv_timer_t) {
  uv_timer_init(loop, timer_);
  timer_->data = this;
  auto* seat = dynamic_cast<member::Seat*>(&membership);
  if (seat == nullptr) return;
  // A step may need a whole election, which takes up to two timeouts.
  member_ = std::make_unique<Member>(*seat, topology, workers, election_timeout * 5 / 2,
                                     std::move(publish_plan));
  if (seat->has_log()) return;
  stage_ = Stage::kFollowing;
  wake();
}

Changeover::~Changeover() { ASSERT(timer_ == nullptr); }

void Changeover::close() {
  if (timer_ == nullptr) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(timer_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
}

// ---- Events and orders.

cluster::SessionId Changeover::session() const {
  return member_ != nullptr ? member_->arrival.session() : cluster::SessionId{};
}

void Changeover::on_map() {
  if (member_ == nullptr || timer_ == nullptr) return;
  member_->arrival.on_map(common::monotonic_now());
  if (is_busy()) wake();
}

control::Forwarding::Calls Changeover::calls() {
  if (member_ == nullptr) return {};
  return {.on_question =
              [this](uint64_t way_back, const relay::ForwardHeader& header) {
                member_->calls.on_question(way_back, header,
                                           common::monotonic_now() + member_->parts.patience);
                wake();
              },
          .on_answer =
              [this](raft::MemberId from, const relay::ForwardHeader& header) {
                member_->calls.on_answer(from, header);
              }};
}

void Changeover::on_member_lost(raft::MemberId member) {
  if (member_ != nullptr) member_->calls.on_member_lost(member);
}

void Changeover::leave(std::function<void()> done) {
  if (member_ == nullptr) return done();
  on_left_ = std::move(done);
  wants_seat_ = false;
  wake();
}

void Changeover::when_following(std::function<void()> done) {
  on_following_ = std::move(done);
  wake();
}

void Changeover::when_seated(std::function<void(std::string)> done) {
  on_seated_ = std::move(done);
  wake();
}

std::string Changeover::objection_to_upgrade() const {
  if (member_ != nullptr && !member_->parts.seat.stopped().empty()) {
    return "a new process could not open the log: " + member_->parts.seat.stopped();
  }
  if (has_given_up_ || is_giving_up() || stage_ == Stage::kCatchingUp ||
      (stage_ == Stage::kFollowing && wants_seat_ && !retry_at_)) {
    return "this process is still taking back its place in the cluster; try again";
  }
  const member::Standing now = membership_.standing();
  if (now.is_disk_stalled) return "a new process could not open the log: the disk is stalled";
  if (now.in_touch || !now.outdated.empty() || !now.stopped.empty()) return {};
  return "this proxy reaches no leader, so a new process would get no map; see quorate status";
}

void Changeover::give_up() {
  has_given_up_ = true;
  wants_seat_ = false;
  wake();
}

void Changeover::take_back() {
  has_given_up_ = false;
  wants_seat_ = !on_left_ && !has_departed_;
  wake();
}

// ---- Steps.

void Changeover::wake() {
  if (timer_ == nullptr) return;
  const bool is_active = uv_is_active(reinterpret_cast<uv_handle_t*>(timer_)) != 0;
  if (!is_active || uv_timer_get_repeat(timer_) == 0) start_timer(0, kChangeoverStepMs);
}

void Changeover::start_timer(uint64_t delay_ms, uint64_t repeat_ms) {
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<Changeover*>(timer->data)->step(); }, delay_ms,
      repeat_ms);
}

bool Changeover::is_busy() const {
  if (on_left_ || on_following_ || on_seated_) return true;
  if (member_ == nullptr) return false;
  if (member_->parts.seat.must_demote()) return true;
  const bool is_steady = stage_ == Stage::kSeated
                             ? !has_given_up_
                             : stage_ == Stage::kFollowing && (!wants_seat_ || retry_at_);
  return !is_steady || member_->calls.has_questions() || member_->arrival.is_under_way();
}

// Each callback may close() this object.
void Changeover::step() {
  const base::Instant now = common::monotonic_now();
  if (on_following_ && (has_log() || membership_.standing().in_touch)) {
    std::exchange(on_following_, nullptr)();
  }
  if (member_ != nullptr && timer_ != nullptr) {
    member_->arrival.step(now);
    member_->departure.step(now);
    member_->calls.step(now);
    step_seat(now);
  }
  const bool is_seated = stage_ == Stage::kSeated || stage_ == Stage::kLastForwards;
  if (timer_ != nullptr && on_seated_ && !on_following_ && is_seated) end_seating({});
  if (timer_ != nullptr && on_left_) step_leaving(now);
  if (timer_ == nullptr) return;
  if (is_busy()) return wake();
  uv_timer_stop(timer_);
  if (stage_ == Stage::kFollowing && wants_seat_ && retry_at_) start_timer(kWaitingStepMs, 0);
}

void Changeover::step_seat(base::Instant now) {
  member::Seat& seat = member_->parts.seat;
  const auto enter = [&](Stage stage, base::Duration limit) {
    stage_ = stage;
    deadline_ = now + limit;
  };
  if (seat.must_demote() && !is_giving_up() && !on_seated_) demote(now);
  if (has_given_up_ && !has_departed_ && !is_giving_up() && seat.has_log()) {
    seat.follow();
    enter(Stage::kFindingVoter, member_->parts.patience);
  }
  switch (stage_) {
    case Stage::kSeated: return;
    case Stage::kFindingVoter:
      if ((!seat.follows() || member_->arrival.is_under_way()) && now < deadline_) return;
      if (seat.follows()) seat.forward_as_observer();
      stage_ = Stage::kDeparting;
      return member_->departure.begin(true, now);
    case Stage::kDeparting:
      if (!member_->departure.is_under_way()) enter(Stage::kLastReplies, member_->parts.patience);
      return;
    case Stage::kLastReplies:
      if (!seat.is_voter_idle() && now < deadline_) return;
      seat.close_log();
      common::log_info("log closed: this process follows the cluster as an observer");
      stage_ = Stage::kFollowing;
      member_->arrival.on_map(now);
      return member_->parts.publish_plan();
    case Stage::kFollowing:
      if (wants_seat_ && now >= retry_at_.value_or(now)) open_log(now);
      return;
    case Stage::kCatchingUp:
      if (const std::string why = seat.voter_problem(); !why.empty()) {
        seat.close_log();
        return end_seating(why);
      }
      // An outdated Voter never gets a session, but it votes.
      if (!on_seated_ && !membership_.standing().outdated.empty()) {
        return enter(Stage::kLastForwards, {});
      }
      if (session() == cluster::SessionId{} || member_->arrival.is_under_way()) return;
      return enter(Stage::kLastForwards, kLastForwardsTime);
    case Stage::kLastForwards:
      if (!seat.is_observer_idle() && now < deadline_) return;
      seat.stop_following();
      stage_ = Stage::kSeated;
      return;
  }
}

/// The pause doubles while the disk fails again and again, so that the member does not flap.
void Changeover::demote(base::Instant now) {
  member_->parts.seat.demote();
  const bool is_repeated = now < demoted_at_ + 2 * kLongestDiskPause;
  disk_pause_ = std::clamp(is_repeated ? 2 * disk_pause_ : kLogRetry, kLogRetry, kLongestDiskPause);
  demoted_at_ = now;
  retry_at_ = now + disk_pause_;
  stage_ = Stage::kFollowing;
  member_->arrival.on_map(now);
  member_->parts.publish_plan();
}

void Changeover::open_log(base::Instant now) {
  member::Seat& seat = member_->parts.seat;
  const bool has_stopped = !seat.stopped().empty();
  if (has_stopped && (on_seated_ || seat.is_set_back())) return end_seating(seat.stopped());
  // The new process of an upgrade has no clients yet, so it may wait for the disk.
  const auto opened = on_seated_ ? seat.open_log() : seat.reopen_log(now);
  if (has_stopped && opened && !opened.value()) {
    retry_at_ = now + std::chrono::milliseconds(kWaitingStepMs);
    return;
  }
  if (!opened && on_seated_) return end_seating(opened.error());
  if (!opened) {
    retry_at_ = now + kLogRetry;
    if (std::exchange(log_problem_, opened.error()) == opened.error()) return;
    return common::log_error(
        "cannot open the log; this process follows as an observer and tries again",
        {{"why", opened.error()}});
  }
  retry_at_.reset();
  log_problem_.clear();
  if (!opened.value()) return;
  stage_ = Stage::kCatchingUp;
  member_->parts.publish_plan();
}

void Changeover::end_seating(const std::string& problem) {
  if (!problem.empty()) {
    stage_ = Stage::kFollowing;
    wants_seat_ = false;
    if (!on_seated_)
      common::log_error("cannot be the member; this process follows the cluster as an observer",
                        {{"why", problem}});
  }
  if (on_seated_) std::exchange(on_seated_, nullptr)(problem);
}

void Changeover::step_leaving(base::Instant now) {
  if (is_giving_up() || member_->arrival.is_under_way()) return;
  if (!std::exchange(has_departed_, true) && has_log()) member_->departure.begin(false, now);
  member_->departure.step(now);
  if (!member_->departure.is_under_way()) std::exchange(on_left_, nullptr)();
}

}  // namespace quorate::process
