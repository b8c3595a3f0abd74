#include "proxy/redis/busy/urgent_requests.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::redis {

namespace {

constexpr base::Duration kIdleUrgentLink = std::chrono::seconds(1);
constexpr base::Duration kUrgentRetryPause = std::chrono::milliseconds(20);

}  // namespace

void UrgentRequests::ask(link::Backend& backend, std::string request, OnResult on_result) {
  const base::Instant now = relay_.turn.now();
  const base::Instant deadline = now + std::max(kUntilBusyReply, backend.limits().busy_timeout);
  const uint32_t number = ++last_number_;
  Request& added = requests_[number] = {backend.number(), std::move(request), std::move(on_result),
                                        deadline, now};
  send(number, added);
  relay_.turn.wake_at(std::min(added.send_at, now + kIdleUrgentLink));
}

void UrgentRequests::send(uint32_t number, Request& request) {
  link::Backend& backend = relay_.backends[request.backend];
  link::Link& link = backend.urgent_link();
  request.is_lost = backend.removed() || link.pendings().size() >= limits::kPendingPerLink;
  if (request.is_lost) return;
  if (link.state() == link::LinkState::kClosed) relay_.backends.open(link);
  relay_.requests.append(link, request.bytes);
  relay_.requests.expect(link, *this,
                         {.slot = number, .arrival = relay_.turn.now(), .is_write = true});
  request.send_at = base::kNever;
  close_at_[request.backend] = relay_.turn.now() + kIdleUrgentLink;
}

void UrgentRequests::finish(uint32_t number, const Result& result) {
  auto request = requests_.extract(number);
  if (!request.empty()) request.mapped().on_result(result);
}

void UrgentRequests::on_reply(link::Link&, link::Pending& pending, const link::ReplyPiece& piece) {
  if (piece.last) finish(pending.slot, {.reply = piece.first ? piece.view() : std::string_view()});
}

void UrgentRequests::on_link_closing(const link::Link& link, relay::LinkLoss loss) {
  // The TLS handshake of a silent server runs into busy_timeout.
  may_send_again_ =
      loss == relay::LinkLoss::kUnwanted ||
      (loss == relay::LinkLoss::kGreeting && link.state() == link::LinkState::kConnecting &&
       relay_.turn.now() - link.times.opened >= relay_.backends.of(link).limits().busy_timeout / 2);
}

void UrgentRequests::on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd end) {
  const auto found = requests_.find(pending.slot);
  if (found == requests_.end()) return;
  Request& request = found->second;
  request.is_lost = !may_send_again_ || end != RequestEnd::kNotExecuted;
  request.send_at = relay_.turn.now() + kUrgentRetryPause;
  relay_.turn.wake_at(request.is_lost ? relay_.turn.now() : request.send_at);
}

void UrgentRequests::on_time() {
  const base::Instant now = relay_.turn.now();
  std::vector<std::pair<uint32_t, Result>> ended;
  for (auto& [number, request] : requests_) {
    if (!request.is_lost && request.send_at <= now) send(number, request);
    if (request.is_lost || request.deadline <= now) {
      ended.emplace_back(number, Result{.reply = {}, .is_silent = !request.is_lost});
    } else {
      relay_.turn.wake_at(std::min(request.send_at, request.deadline));
      close_at_[request.backend] = now + kIdleUrgentLink;
    }
  }
  for (const auto& [number, result] : ended) finish(number, result);
  for (auto entry = close_at_.begin(); entry != close_at_.end();) {
    if (entry->second > now) {
      relay_.turn.wake_at(entry++->second);
      continue;
    }
    relay_.closer.give_up(relay_.backends[entry->first].urgent_link());
    entry = close_at_.erase(entry);
  }
}

}  // namespace quorate::redis
