#include "proxy/relay/backends/handshakes.h"

#include <algorithm>

#include "backends/memcached/own_requests.h"
#include "backends/redis/connection_names.h"
#include "backends/redis/handshake.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/text.h"

namespace quorate::relay {

using link::Backend;
using link::GreetingVerdict;
using link::Link;
using link::ReplyPiece;

namespace {

/// The time between two connections to a server that has fenced this worker out.
constexpr base::Duration kFencedRetry = std::chrono::milliseconds(500);
constexpr const char* kFencedOut =
    "a migration or a rollout has fenced this proxy, whose map is too old";

}  // namespace

bool Handshakes::has_fence(const Link& link) const {
  const bool carries_commands = link.kind() == link::LinkKind::kMain ||
                                backends_.is_for_near_cache(link) ||
                                (link.is_lent() && !link.framer.expects_lines());
  return carries_commands && !backends_.migration_of(backends_.of(link)).fence_name.empty();
}

std::string Handshakes::name_of(const Link& link, uint64_t fence) const {
  const cluster::MarkCheck& check = backends_.plan_of(link.backend()).mark_check;
  if (!check && !has_fence(link)) return {};
  std::string name = redis::connection_name(worker_id_, check.view);
  if (!has_fence(link)) return name;
  return name +
         redis::migration_suffix(backends_.migration_of(backends_.of(link)).fence_name, fence);
}

void Handshakes::begin(Link& link) {
  const BackendPlan& server = backends_.plan_of(link.backend());
  const cluster::MarkCheck& check = server.mark_check;
  const std::string name = name_of(link, link.redis.first_fence);
  link::Credentials credentials{.user = server.user,
                                .password = server.password,
                                .database = server.database,
                                .readonly = server.says_readonly,
                                .name = name};
  if (has_fence(link))
    credentials.fence_name = backends_.migration_of(backends_.of(link)).fence_name;
  auto greeting = dialects_.of(link.flavor()).greeting(link, credentials);
  const auto get_item = [&](std::string_view key) {
    const bool is_binary = link.flavor() == link::Flavor::kMemcachedBinary;
    memcached::append_get(greeting.bytes,
                          is_binary ? memcached::CommandSet::kBinary : memcached::CommandSet::kText,
                          key);
    return ++greeting.replies;
  };
  if (check && !link.speaks_resp()) greeting.mark_reply = get_item(memcached::kOriginMark);
  const std::string& fence_item = backends_.pool_of(link).plan->fence_item;
  if (!fence_item.empty()) greeting.fence_reply = get_item(fence_item);
  link.on_connected(chunks_, greeting);
  turn_.wake_at(link.times.opened + backends_.of(link).limits().busy_timeout);
  turn_.attend(link);
}

GreetingVerdict Handshakes::judge_mark(Backend& backend, const Link& link, std::string_view reply) {
  const cluster::MarkCheck& check = backends_.plan_of(link.backend()).mark_check;
  if (!check) return {};
  if (redis::is_transient_error(reply) ||
      (check.needs_mark && reply.starts_with('-') && !reply.starts_with("-WRONGTYPE"))) {
    return {.refusal = std::string(reply.substr(1, reply.find('\r') - 1))};
  }
  if (check.data_id != 0) {
    if (auto refusal = check.refusal_for_data_id(wire::tree_of(reply).text))
      return {.refusal = *std::move(refusal)};
  }
  auto verdict =
      check.judge(link.speaks_resp() ? redis::mark_in(reply)
                                     : cluster::parse_mark(memcached::value_in(reply).value_or("")),
                  backend.known_fence);
  if (verdict.may_pass) primaries_.expect_plan(backend);
  return {.refusal = std::move(verdict.refusal)};
}

GreetingVerdict Handshakes::judge_fence_item(Backend& backend, const Link& link,
                                             std::string_view reply) {
  // The server may forget the item, so the worker remembers it.
  const auto fence = base::parse_integer<uint64_t>(memcached::value_in(reply).value_or(""));
  backend.rollout_fence = std::max(backend.rollout_fence, fence.value_or(0));
  if (backend.rollout_fence <= backends_.pool_of(link).adopted_epoch) return {};
  return {.refusal = kFencedOut};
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
  if (is_connected && backends_.ensure_open(link)) rename(link);
}

void Handshakes::rename(Link& link) {
  std::string request;
  redis::append_rename(request, link.flavor(), name_of(link, link.redis.fence));
  requests_.append(link, request);
  requests_.expect(
      link,
      {.detail = link.redis.database, .arrival = turn_.now(), .kind = link::PendingKind::kDiscard});
}

bool Handshakes::passes_fence(Backend& backend, Link& link, uint64_t fence) {
  const MigrationPlan& migration = backends_.migration_of(backend);
  const bool was_behind = backend.newer_fence != 0;
  const bool is_out = redis::is_fenced_out(link.redis.first_fence, fence);
  backend.newer_fence = is_out && fence > migration.fence ? fence : 0;
  primaries_.update_pause(backend, migration);
  if (!is_out) return true;
  if (backend.down()) {  // the server is alive, so its commands wait instead of failing
    backend.on_ready();
    backends_.report(link.backend(), LinkEvent::Kind::kUp, LinkLoss::kUnwanted);
  }
  primaries_.on_fenced_out(backend);
  if (backend.newer_fence != 0) {
    link.times.not_before = turn_.now() + kFencedRetry;
    turn_.wake_at(link.times.not_before);
    backend.last_refusal = kFencedOut;
    if (!was_behind)
      backends_.report(link.backend(), LinkEvent::Kind::kFailed, LinkLoss::kGreeting);
    closer_.refuse_waiters(backend);
  }
  uploads_.take_back(link);
  closer_.give_up(link);
  return false;
}

void Handshakes::on_reply(Link& link, const ReplyPiece& piece) {
  Backend& backend = backends_.of(link);
  if (!piece.whole()) return closer_.drop(link, LinkLoss::kProtocol);
  const std::string_view reply = piece.view();
  GreetingVerdict verdict;
  if (link.awaits_mark()) {
    verdict = judge_mark(backend, link, reply);
  } else if (!link.awaits_migration_fence()) {
    verdict = dialects_.of(link.flavor()).judge_greeting(link, reply);
  } else if (!link.speaks_resp()) {
    verdict = judge_fence_item(backend, link, reply);
  } else if (redis::is_transient_error(reply)) {
    // The server may have the fence of a migration that this proxy has never heard of.
    verdict.refusal = reply.substr(1, reply.find('\r') - 1);
  } else if (!passes_fence(backend, link, redis::migration_fence_in(reply))) {
    return;
  }
  if (!verdict.refusal.empty()) {
    if (!backends_.is_for_near_cache(link)) backend.last_refusal = verdict.refusal;
    return closer_.drop(link, LinkLoss::kGreeting);
  }
  backend.learn(verdict, turn_.now());
  if (verdict.client_id != 0) link.redis.client_id = verdict.client_id;
  if (!verdict.run_id.empty()) link.redis.run_id = std::move(verdict.run_id);
  link.greeting_answered();
  if (link.greeting_replies_left() == 0) on_ready(backend, link);
}

void Handshakes::on_ready(Backend& backend, Link& link) {
  link.become_ready();
  if (link.is_for_busy_server()) return turn_.attend(link);
  const bool is_stale = link.kind() == link::LinkKind::kMain && !link.pendings().empty() &&
                        backend.reconnects.is_stale(link.opening());
  if (backend.removed() || is_stale) [[unlikely]]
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
