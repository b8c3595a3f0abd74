#include "proxy/relay/backends/handshakes.h"

#include "backends/memcached/own_requests.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/handshake.h"
#include "backends/redis/shard_poll.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::ReplyPiece;

void Handshakes::begin(Link& link) {
  const BackendPlan& server = backends_.plan_of(link.backend());
  const cluster::MarkCheck& check = server.mark_check;
  const std::string name = check ? redis::connection_name(worker_id_, check.view) : std::string();
  const link::Credentials credentials{.user = server.user,
                                      .password = server.password,
                                      .database = server.database,
                                      .readonly = server.says_readonly,
                                      .name = name};
  auto greeting = dialects_.of(link.flavor()).greeting(link, credentials);
  if (check && !link.speaks_resp()) {
    const bool is_binary = link.flavor() == link::Flavor::kMemcachedBinary;
    memcached::append_get(greeting.bytes,
                          is_binary ? memcached::CommandSet::kBinary : memcached::CommandSet::kText,
                          memcached::kOriginMark);
    greeting.mark_reply = ++greeting.replies;
  }
  link.on_connected(chunks_, greeting.bytes, greeting.replies);
  link.expect_mark(greeting.mark_reply != 0 ? greeting.replies + 1 - greeting.mark_reply : 0);
  turn_.wake_at(link.times.opened + backends_.of(link).limits().busy_timeout);
  turn_.attend(link);
}

std::string Handshakes::judge_mark(Backend& backend, const Link& link, std::string_view reply) {
  const cluster::MarkCheck& check = backends_.plan_of(link.backend()).mark_check;
  if (!check) return {};
  if (check.needs_mark && reply.starts_with('-') && !reply.starts_with("-WRONGTYPE")) {
    return std::string(reply.substr(1, reply.find('\r') - 1));
  }
  auto verdict =
      check.judge(link.speaks_resp() ? redis::mark_in(reply)
                                     : cluster::parse_mark(memcached::value_in(reply).value_or("")),
                  backend.known_fence);
  if (verdict.may_pass) primaries_.expect_plan(backend);
  return std::move(verdict.refusal);
}

void Handshakes::on_new_view(Backend& backend, uint32_t former_fence) {
  if (!backend.last_refusal.empty()) {
    backend.end_backoff(turn_.now());
    turn_.wake_at(turn_.now());
  }
  const cluster::MarkCheck& check = backends_.plan_of(backend.number()).mark_check;
  if (check.fence == 0 || check.fence == former_fence) return;
  bool is_connected = false;
  backend.for_each_link([&](const Link& link) {
    is_connected = is_connected || link.state() != link::LinkState::kClosed;
  });
  Link& link = backend.main_link(link::Flavor::kResp2, 0);
  if (!is_connected || !backends_.ensure_open(link)) return;
  std::string request;
  redis::append_rename(request, link.flavor(), redis::connection_name(worker_id_, check.view));
  requests_.append(link, request);
  requests_.expect(
      link,
      {.detail = link.redis.database, .arrival = turn_.now(), .kind = link::PendingKind::kDiscard});
}

void Handshakes::on_reply(Link& link, const ReplyPiece& piece) {
  Backend& backend = backends_.of(link);
  if (!piece.whole()) return losses_.drop(link, LinkLoss::kProtocol);
  const auto verdict = link.awaits_mark()
                           ? link::GreetingVerdict{judge_mark(backend, link, piece.view())}
                           : dialects_.of(link.flavor()).judge_greeting(link, piece.view());
  if (!verdict.refusal.empty()) {
    backend.last_refusal = verdict.refusal;
    return losses_.drop(link, LinkLoss::kGreeting);
  }
  backend.learn(verdict, turn_.now());
  if (verdict.client_id != 0) link.redis.client_id = verdict.client_id;
  link.greeting_answered();
  if (link.greeting_replies_left() == 0) on_ready(backend, link);
}

void Handshakes::on_ready(Backend& backend, Link& link) {
  link.become_ready();
  if (link.is_for_busy_server()) return turn_.attend(link);
  if (backend.removed()) [[unlikely]]
    backend.retire(link);  // the link serves only the requests that are already queued
  const bool was_down = backend.down();
  backend.on_ready();
  primaries_.on_ready(backend);
  if (was_down) backends_.report(link.backend(), LinkEvent::Kind::kUp, LinkLoss::kUnwanted);
  ++backend.counters.connects;
  ++backend.counters.connected;
  turn_.attend(link);
  if (link.kind() == link::LinkKind::kPinned) {
    --backend.waiters.pinned_opening;
    links_.wake_pin_waiters(backend);
    Session* owner = clients_.find_live(link.owner);
    if (owner != nullptr && owner->wait == Wait::kBlocked) {
      if (!link.pendings().empty() && link.pendings().back().is_blocking) {
        clients_.count_blocked(*owner, true);
      }
      if (owner->has_left) dialects_.of(*owner).stop_waiting(*owner);
    }
  }
  receivers_.notify(&Receiver::on_backend_ready, backend, link);
}

}  // namespace quorate::relay
