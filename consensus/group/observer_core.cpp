#include "consensus/group/observer_core.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"

namespace quorate::group {
namespace {

using Reason = Refused::Reason;

constexpr Duration kSessionRetryInterval = std::chrono::milliseconds(200);
constexpr int kMaxDoublings = 4;

}  // namespace

ObserverCore::ObserverCore(ProcessInfo process, const Options& options,
                           std::vector<std::string> voters, uint64_t seed, Instant now)
    : process_(std::move(process)),
      options_(options),
      random_(seed),
      now_(now),
      voters_(std::move(voters)),
      next_try_(now),
      behind_since_(now) {
  interval_ = wanted_interval();
}

// ---- Time.

void ObserverCore::on_time(Instant now) {
  ASSERT(now >= now_);
  local_health_.on_delay(now - next_deadline(), now);
  now_ = now;
  if (link_ == Link::kNone && now >= next_try_) connect();
  if (link_ != Link::kNone && now > deadline_of_link()) check_link();
  if (link_ == Link::kOpen && now >= next_confirm_) confirm();
  expire_requests();
  want_session();
  check_whether_behind();
}

Instant ObserverCore::next_deadline() const {
  Instant next = link_ == Link::kNone ? next_try_ : deadline_of_link() + Duration(1);
  if (link_ == Link::kOpen) next = std::min(next, next_confirm_);
  for (const auto& [number, pending] : pending_) next = std::min(next, pending.deadline);
  return next;
}

// ---- Requests.

void ObserverCore::send(const ObserverMessage& message) {
  output_.send.push_back(std::make_shared<const std::string>(encode(message)));
}

void ObserverCore::on_traffic(BackendSerial backend, uint32_t failures_in_a_row, Instant now) {
  now_ = now;
  if (link_ == Link::kOpen && failures_in_a_row > 0)
    send(FailureReport{backend, failures_in_a_row});
}

void ObserverCore::request(RequestId id, Request what, Instant now) {
  now_ = now;
  start(id, std::move(what));
}

void ObserverCore::start(std::optional<RequestId> id, Request what) {
  const uint64_t number = ++last_request_;
  pending_.emplace(number, Pending{id, std::move(what), now_ + options_.request_timeout, false});
  if (pending_.size() > options_.max_requests) {
    return finish(number, Refused{Reason::kBusy, "too many requests are under way"});
  }
  send_waiting();
}

void ObserverCore::send_waiting() {
  if (link_ != Link::kOpen) return;
  std::map<uint64_t, Refused> unreadable;
  for (auto& [number, pending] : pending_) {
    if (std::exchange(pending.sent, true)) continue;
    if (auto refused = refusal_to_send(pending.what, voters_program_)) {
      unreadable.emplace(number, *std::move(refused));
    } else {
      send(Propose{number, pending.what});
    }
  }
  for (auto& [number, refused] : unreadable) finish(number, std::move(refused));
}

void ObserverCore::handle(const ProposeEnd& message) {
  if (pending_.contains(message.request)) finish(message.request, message.outcome);
}

void ObserverCore::finish(uint64_t number, Outcome outcome) {
  const auto found = pending_.find(number);
  const std::optional<RequestId> id = found->second.id;
  pending_.erase(found);
  if (id) {
    output_.ended.push_back({*id, std::move(outcome)});
    return;
  }
  session_asked_ = false;
  if (const auto* done = std::get_if<Done>(&outcome)) {
    session_index_ = done->index;
    session_refusal_.clear();
    busy_refusals_ = 0;
    return;
  }
  next_session_try_ = now_ + kSessionRetryInterval;
  const auto* refused = std::get_if<Refused>(&outcome);
  // Thousands of observers may be waiting for their turn.
  if (refused != nullptr && refused->reason == Reason::kBusy) {
    busy_refusals_ = std::min(busy_refusals_ + 1, kMaxDoublings);
    const Duration longest = kSessionRetryInterval * (1 << busy_refusals_);
    next_session_try_ += Duration(random_.between(0, longest.count()));
  }
  if (refused == nullptr || refused->reason != Reason::kInvalid) return;
  if (std::exchange(session_refusal_, refused->text) != refused->text) {
    note(EventKind::kSession, "no session: " + refused->text);
  }
}

void ObserverCore::expire_requests() {
  std::vector<uint64_t> over;
  for (const auto& [number, pending] : pending_) {
    if (now_ >= pending.deadline) over.push_back(number);
  }
  for (const uint64_t number : over) {
    const bool sent = pending_.at(number).sent;
    finish(number, sent ? Outcome(Unknown{})
                        : Outcome(Refused{Reason::kNoLeader, "no voter is reachable"}));
  }
}

void ObserverCore::want_session() {
  const bool missing = process_.must_open(map_, session_);
  if (!missing || !outdated_.empty() || session_asked_ || link_ != Link::kOpen || !has_map_) return;
  if (map_.index < session_index_ || now_ < next_session_try_) return;
  session_asked_ = true;
  start(std::nullopt, process_.opening(map_, MemberId{}));
}

// ---- Output.

ObserverOutput ObserverCore::take_output() {
  if (std::exchange(map_changed_, false))
    output_.map = std::make_shared<const cluster::ClusterMap>(map_);
  return std::exchange(output_, {});
}

ObserverCoreStatus ObserverCore::status(Instant now) const {
  ObserverCoreStatus status;
  status.voter = voter_;
  status.connected = link_ == Link::kOpen && heard_anything_;
  status.index = map_.index;
  status.term = term_;
  status.leader = leader_;
  status.voters_index = voters_index_;
  status.behind_since = behind_since_;
  if (now > heard_ + timeout() && behind_since_ == base::kNever) status.behind_since = heard_;
  status.is_voter_set_back = is_voter_set_back_;
  status.session = session_;
  status.outdated = outdated_;
  return status;
}

}  // namespace quorate::group
