#include "proxy/redis/near_cache/tracking_links.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/server_release.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/tracking_link.h"
#include "proxy/redis/near_cache/mutation.h"
#include "proxy/relay/shared/write_counters.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr size_t kLargestCachedReply = 64 * limits::kKiB + 16;  // with its framing
constexpr uint32_t kMaxTrackingRequests = 2048;
/// A change of the TTL is reported like a write. But the server's clock may differ from ours.
constexpr base::Duration kAskTtlEvery = std::chrono::seconds(60);
constexpr base::Duration kLongestWait = std::chrono::milliseconds(50);
/// A server that saw no reads of a busy key would evict it.
constexpr base::Duration kRenewBusyEntryAfter = std::chrono::seconds(1);
constexpr base::Duration kFirstTrackingBackoff = std::chrono::milliseconds(50);
constexpr base::Duration kLastTrackingBackoff = std::chrono::seconds(5);
/// A link that has lasted so long resets the backoff.
constexpr base::Duration kUsefulTrackingLink = std::chrono::seconds(1);

/// PTTL does not show when a field expires, and the server reports that only later.
bool has_expiring_fields(const link::Backend& backend) {
  const auto release = ServerRelease::of(backend.description.name, backend.server_version);
  return release.redis >= 704 || release.valkey >= 900;
}

/// A later reply would hardly be young enough for a hit.
base::Duration longest_wait(const link::Backend& backend) {
  return std::min(kLongestWait, backend.limits().near_cache_max_staleness / 2);
}

}  // namespace

bool TrackingLinks::prepare(link::Backend& backend) {
  link::Link& link = backend.tracking_link();
  if (link.state() == link::LinkState::kClosed) {
    if (relay_.turn.now() < states_[backend.number()].not_before) return false;
    const TrackingRequest request{
        .turns_on = !base::mutated(NearMutation::kLinkWithoutTracking),
        .pending = pending_of(backend, Request::kTracking, wire::kStatusReply, {})};
    if (!open_tracking_link(relay_, link, *this, request)) return false;
  }
  return link.takes_requests() && link.takes_commands() &&
         link.pendings().size() < kMaxTrackingRequests;
}

void TrackingLinks::fill(link::Backend& backend, CacheEntry& entry) {
  entry.renew_if_busy = entry.renew_if_used = base::kNever;
  const auto checked =
      relay::SyncScope::if_shared_by_users(relay_.sync_markers, backend.tracking_link());
  if (relay_.turn.now() >= entry.ttl_due) {
    send(backend, {"PTTL", entry.key},
         pending_of(backend, Request::kTtl, wire::kIntegerReply, entry.id));
  }

  const bool is_all = entry.command == RedisCommand::kHgetall;
  const link::Pending value = pending_of(
      backend, Request::kValue, is_all ? wire::kAggregateReply : wire::kStringReply, entry.id);
  if (entry.command == RedisCommand::kHget)
    return send(backend, {"HGET", entry.key, entry.field}, value);
  send(backend, {is_all ? "HGETALL" : "GET", entry.key}, value);
}

bool TrackingLinks::is_confirmed(const link::Backend& backend) const {
  return is_confirmed_within(backend, base::mutated(NearMutation::kTrustFrozenServer)
                                          ? kEntryLifetime
                                          : backend.limits().near_cache_max_staleness);
}

bool TrackingLinks::is_confirmed_within(const link::Backend& backend, base::Duration age) const {
  const State& state = states_[backend.number()];
  return relay_.turn.now() < state.confirmed_at + age &&
         state.confirmed_writes == relay_.facts.writes->of_pool(backend.pool());
}

void TrackingLinks::keep_confirmed(link::Backend& backend) {
  State& state = states_[backend.number()];
  if (is_confirmed_within(backend, backend.limits().near_cache_max_staleness / 2) ||
      state.is_pinged || !prepare(backend)) {
    return;
  }
  state.is_pinged = true;
  send(backend, {wire::own_spelling("PING")},
       pending_of(backend, Request::kPing, wire::kStatusReply, {}));
}

bool TrackingLinks::answers_soon(link::Backend& backend) {
  const State& state = states_[backend.number()];
  const link::Link& link = backend.tracking_link();
  const base::Duration limit = longest_wait(backend);
  // Where scripts run, the next one could spoil the confirmation.
  return link.state() == link::LinkState::kReady && prepare(backend) && state.round_trip < limit &&
         state.confirmed_writes == relay_.facts.writes->of_pool(backend.pool()) &&
         (link.pendings().empty() || link.pendings().front().arrival > relay_.turn.now() - limit);
}

void TrackingLinks::await(link::Backend& backend, const Session& session) {
  const base::Instant deadline = relay_.turn.now() + longest_wait(backend);
  waiters_[backend.number()].push_back({session.id, backend.tracking_link().pushed(), deadline});
  relay_.turn.wake_at(deadline);
}

template <class IsOver>
void TrackingLinks::resume_waiters(cluster::BackendId backend, IsOver is_over) {
  const auto found = waiters_.find(backend);
  if (found == waiters_.end()) return;
  std::deque<Waiter>& waiters = found->second;
  for (; !waiters.empty() && is_over(waiters.front()); waiters.pop_front())
    relay_.clients.on_answer(waiters.front().session);
  if (waiters.empty()) waiters_.erase(found);
}

void TrackingLinks::on_time() {
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    resume_waiters((next++)->first,
                   [this](const Waiter& waiter) { return waiter.deadline <= relay_.turn.now(); });
  }
  for (const auto& [backend, waiters] : waiters_) relay_.turn.wake_at(waiters.front().deadline);
}

void TrackingLinks::send(link::Backend& backend, std::initializer_list<std::string_view> words,
                         const link::Pending& pending) {
  request_.clear();
  wire::append_command(request_, words);
  ++backend.counters.own_requests;
  relay_.requests.send(backend.tracking_link(), request_, *this, pending);
}

link::Pending TrackingLinks::pending_of(const link::Backend& backend, Request request,
                                        wire::ReplyTypes types, base::SlabId entry) const {
  return {.owner = entry,
          .slot = relay_.facts.writes->of_pool(backend.pool()),
          .arrival = relay_.turn.now(),
          .opcode = static_cast<uint16_t>(request),
          .wrong_types = static_cast<wire::ReplyTypes>(~types)};
}

void TrackingLinks::on_reply(link::Link& link, link::Pending& pending,
                             const link::ReplyPiece& piece) {
  if (!piece.first) return;
  const link::Backend& backend = relay_.backends.of(link);
  State& state = states_[backend.number()];
  const auto request = static_cast<Request>(pending.opcode);
  const std::string_view reply = piece.view();
  const bool is_error = reply.starts_with('-') || reply.starts_with('!');
  state.round_trip = relay_.turn.now() - pending.arrival;
  resume_waiters(backend.number(), [&link](const Waiter& waiter) {
    return static_cast<int32_t>(waiter.position - link.popped()) <= 1;
  });
  if (request == Request::kPing) state.is_pinged = false;
  if (!is_error) {
    state.confirmed_at = pending.arrival;
    state.confirmed_writes = pending.slot;
  } else if (request == Request::kTracking || request == Request::kPing) {
    if (!is_transient_error(reply)) count_refusal(backend);
    return relay_.closer.give_up(link);
  }

  if (request == Request::kTtl && reply.starts_with("-NOPERM")) count_refusal(backend);
  PoolCache& cache = *caches_[backend.pool()];
  CacheEntry* entry = cache.entries.find(pending.owner);
  if (entry == nullptr) return;
  if (!piece.last || reply.size() > kLargestCachedReply) return cache.reject(*entry);
  if (is_error) return cache.end(*entry);
  if (request == Request::kValue) return on_value(backend, *entry, pending.arrival, reply);
  const auto ttl = base::parse_integer<int64_t>(reply.substr(1, reply.size() - 3));
  if (!ttl) return cache.end(*entry);
  // A fill just before `ttl_due` must end well before the key does.
  constexpr base::Duration kShortTtl = kAskTtlEvery + 2 * kEntryLifetime;
  const bool expires_soon = *ttl >= 0 && *ttl < kShortTtl / std::chrono::milliseconds(1) &&
                            !base::mutated(NearMutation::kIgnoreTtl);
  entry->next_expires =
      expires_soon ? pending.arrival + std::chrono::milliseconds(*ttl) : base::kNever;
  entry->ttl_due =
      expires_soon ? entry->next_expires - 2 * kEntryLifetime : pending.arrival + kAskTtlEvery;
}

void TrackingLinks::on_value(const link::Backend& backend, CacheEntry& entry, base::Instant sent,
                             std::string_view reply) {
  PoolCache& cache = *caches_[backend.pool()];
  const bool is_nil = reply == "_\r\n";
  const bool fits = entry.command == RedisCommand::kHgetall
                        ? reply.starts_with('%')
                        : is_nil || (reply.starts_with('$') && reply[1] != '-');
  // The script of leases must count each miss.
  if (!fits || (is_nil && relay_.pools[backend.pool()].plan->has_lease(entry.key)))
    return cache.end(entry);

  const base::Duration lifetime =
      entry.command != RedisCommand::kGet && has_expiring_fields(backend)
          ? backend.limits().near_cache_max_staleness
          : kEntryLifetime;
  entry.expires = std::min(entry.next_expires, sent + lifetime);
  entry.renew_if_used = sent + lifetime * 3 / 4;
  entry.renew_if_busy = std::min(entry.renew_if_used, sent + kRenewBusyEntryAfter);
  entry.recent_hits = 0;
  if (base::mutated(NearMutation::kNoteCounterLate))
    entry.writes = relay_.facts.writes->of_key(entry.key_hash);
  cache.store(entry, reply);
}

void TrackingLinks::on_no_reply(link::Backend& backend, const link::Pending& pending, RequestEnd) {
  Entries& entries = caches_[backend.pool()]->entries;
  if (CacheEntry* entry = entries.find(pending.owner)) entries.erase(*entry);
}

void TrackingLinks::count_refusal(const link::Backend& backend) {
  ++relay_.pools[backend.pool()].counters.near_cache.tracking_refusals;
}

bool TrackingLinks::on_push(link::Link& link, const link::ReplyPiece& piece) {
  PoolCache* cache = cache_of(link);
  if (cache == nullptr || !link.framer.piece_is_push()) return false;
  if (!piece.first || !piece.view().starts_with(kInvalidate)) return true;
  auto keys = invalidated_keys(piece);
  if (!keys) {
    if (!base::mutated(NearMutation::kNullDropsNothing)) cache->invalidate_backend(link.backend());
    return true;
  }
  for (wire::RespElement key;
       keys->read(key) && !base::mutated(NearMutation::kIgnoreInvalidations);)
    cache->invalidate_key(key.text);
  return true;
}

void TrackingLinks::on_link_closing(const link::Link& link, relay::LinkLoss loss) {
  PoolCache* cache = cache_of(link);
  if (cache == nullptr) return;
  resume_waiters(link.backend(), [](const Waiter&) { return true; });
  if (!base::mutated(NearMutation::kEntriesOutliveLink)) cache->invalidate_backend(link.backend());
  // The server has accepted another handshake, so it refuses RESP3.
  const link::Backend& backend = relay_.backends.of(link);
  if (loss == relay::LinkLoss::kGreeting && backend.counters.connected != 0) count_refusal(backend);
  State& state = states_[link.backend()];
  if (relay_.turn.now() - link.times.opened > kUsefulTrackingLink) state.backoff = {};
  const auto backoff = std::clamp(2 * state.backoff, kFirstTrackingBackoff, kLastTrackingBackoff);
  state = {.backoff = backoff, .not_before = relay_.turn.now() + backoff};
}

void TrackingLinks::on_backend_ready(link::Backend& backend, const link::Link& link) {
  if (link.kind() != link::LinkKind::kMain || backend.pool() >= caches_.size() ||
      caches_[backend.pool()] == nullptr || cache_of(backend.tracking_link()) == nullptr) {
    return;
  }
  // The address may lead to another server now, which gets the writes of this link.
  link::Link& tracking = backend.tracking_link();
  const bool is_same_process = link.user != link::kNoUser && !link.redis.run_id.empty() &&
                               link.redis.run_id == tracking.redis.run_id;
  if (link.opening() > tracking.opening() && !is_same_process) relay_.closer.give_up(tracking);
}

void TrackingLinks::on_plan() {
  states_.resize(relay_.backends.size());
  relay_.backends.for_each([this](link::Backend& backend) {
    if (backend.pool() >= caches_.size() || caches_[backend.pool()] == nullptr) return;
    if (caches_[backend.pool()]->is_on() || cache_of(backend.tracking_link()) == nullptr) return;
    relay_.closer.give_up(backend.tracking_link());
    states_[backend.number()] = {};
  });
}

PoolCache* TrackingLinks::cache_of(const link::Link& link) const {
  if (!relay_.backends.is_for_near_cache(link)) return nullptr;
  return caches_[relay_.backends.of(link).pool()].get();
}

}  // namespace quorate::redis
