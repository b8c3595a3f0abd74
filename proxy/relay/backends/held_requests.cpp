#include "proxy/relay/backends/held_requests.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::Pending;

namespace {

/// The held requests of all workers take at most max_memory divided by this.
constexpr size_t kHeldDivisor = 16;
/// The time between two attempts.
constexpr std::chrono::milliseconds kPause{20};
/// The start of a hold is stored in 16 bits, in this unit. kLongestHold fits into these bits.
constexpr std::chrono::milliseconds kTick{16};
constexpr base::Duration kLongestHold = std::chrono::minutes(15);
/// In place of a hash slot: the request is ordered with all requests to its backend.
constexpr uint16_t kWholeShard = UINT16_MAX - 1;

/// Never returns 0, which marks a request that was not held yet, nor an opcode of the dialect.
uint16_t tick_of(base::Instant now) {
  constexpr uint16_t kFirstTick = 5;
  return std::max(static_cast<uint16_t>(now.time_since_epoch() / kTick), kFirstTick);
}

std::string text_in(const base::ByteChain& bytes) {
  std::string text(bytes.size(), '\0');
  bytes.copy_out(0, text.size(), text.data());
  return text;
}

}  // namespace

HeldRequests::~HeldRequests() {
  for (HeldRequest& held : queue_) held.bytes.clear(chunks_);
}

size_t HeldRequests::max_bytes() const {
  return std::min(limits::kHeldRequestBytes, memory_.share(kHeldDivisor));
}

HeldRequest HeldRequests::copy_front(Link& link, std::string_view answer) {
  HeldRequest held{.pending = link.pendings().front(),
                   .bytes = {},
                   .backend = link.backend(),
                   .retry_at = turn_.now() + kPause,
                   .answer = std::string(answer),
                   .is_outdated = backends_.is_outdated(link)};
  link.requests().copy_range(chunks_, link.front_begin(), held.pending.end, held.bytes);
  return held;
}

void HeldRequests::hold(Session& session, HeldRequest held) {
  const base::Duration limit = backends_[held.backend].limits().wait_limit();
  const size_t size = held.bytes.size();
  output_.tracer().recover(session, held.pending, held.bytes, 0, size);
  const uint16_t tick = tick_of(turn_.now());
  if (held.pending.opcode == 0) held.pending.opcode = tick;  // the first hold
  const base::Duration waited = kTick * static_cast<uint16_t>(tick - held.pending.opcode);
  if (waited >= std::min(limit, kLongestHold) || session.deferred == UINT16_MAX ||
      queue_.size() >= limits::kHeldRequests || held_bytes_ + size > max_bytes()) {
    return give_up(held);
  }
  if (primaries_.is_in_shard(backends_[held.backend])) {
    held.key_slot = kWholeShard;
    session.keeps_order = true;  // a retry may use another link than the session's next command
  } else if (!held.key_slot) {
    held.key_slot = key_slot_in(session, text_in(held.bytes));
  }
  ++session.deferred;
  held_bytes_ += size;
  turn_.wake_at(held.retry_at);
  queue_.push_back(std::move(held));
}

void HeldRequests::hold_for_primary(Link& link, const Pending& pending, uint64_t begin) {
  base::ByteChain bytes;
  link.requests().copy_range(chunks_, begin, pending.end, bytes);
  hold_unexecuted(backends_.of(link), pending, std::move(bytes), backends_.is_outdated(link));
}

void HeldRequests::hold_unexecuted(Backend& backend, const Pending& pending, std::string_view text,
                                   bool is_outdated) {
  base::ByteChain bytes;
  bytes.append(chunks_, text);
  hold_unexecuted(backend, pending, std::move(bytes), is_outdated);
}

void HeldRequests::hold_unexecuted(Backend& backend, const Pending& pending, base::ByteChain bytes,
                                   bool is_outdated) {
  HeldRequest held{.pending = pending,
                   .bytes = std::move(bytes),
                   .backend = backend.number(),
                   .retry_at = turn_.now(),
                   .answer = {},
                   .is_lost = true,
                   .is_outdated = is_outdated};
  Session* session = joins_.session_of(pending);
  if (session == nullptr) return give_up(held);
  dialects_.of(*session).append_end(held.answer, backend, pending, RequestEnd::kNotExecuted);
  hold(*session, std::move(held));
}

void HeldRequests::hold_unapplied(Backend& backend, Pending pending, base::ByteChain bytes) {
  pending.opcode = 0;  // each failover has its own wait limit
  hold_unexecuted(backend, pending, std::move(bytes));
}

void HeldRequests::dispatch_again(Session& session, const Pending& pending,
                                  base::ByteChain& command) {
  auto input = std::make_unique<base::ByteChain>();
  input->splice(chunks_, command);
  if (session.backlog != nullptr) input->splice(chunks_, *session.backlog);
  if (!session.carry.empty()) input->append(chunks_, session.carry.data(), session.carry.size());
  session.carry.release();
  session.backlog = std::move(input);
  session.skip_next_reply = pending.shape == kSilent && !session.replies_off;
  --pools_[session.listener_pool].counters.commands;  // the next dispatch counts it again
  output_.answer(session, pending.slot, {}, true);
  clients_.schedule(session);
}

void HeldRequests::on_new_fence(cluster::PoolId pool) {
  for (HeldRequest& held : queue_) {
    if (backends_[held.backend].pool() == pool) held.is_outdated = true;
  }
}

void HeldRequests::refuse_all(cluster::PoolId pool, std::string_view reply) {
  for (HeldRequest& held : std::exchange(queue_, {})) {
    if (backends_[held.backend].pool() != pool || held.pending.is_blocking) {
      queue_.push_back(std::move(held));
      continue;
    }
    held_bytes_ -= held.bytes.size();
    if (pools_[pool].plan->protocol == cluster::Protocol::kRedis) held.answer = reply;
    if (Session* session = joins_.session_of(held.pending)) {
      --session->deferred;
      held.is_lost = false;
    }
    give_up(held);
  }
}

bool HeldRequests::substitute_reply(const Pending& pending) {
  const Session* session = joins_.session_of(pending);
  if (session == nullptr) return false;
  const std::string_view reply = dialects_.of(*session).substitute_reply(*session, pending);
  if (!reply.empty()) answer(pending, reply);
  return !reply.empty();
}

bool HeldRequests::send_again(Session& session, Backend& backend, Pending pending,
                              base::ByteChain& bytes, bool asking) {
  if (!backend.available()) return false;
  output_.tracer().recover(session, pending, bytes, 0, bytes.size());
  Link* link = nullptr;
  if (pending.is_blocking) {
    const auto pin = links_.pin(session, backend, session.slots.in_flight());
    if (pin.result != PinResult::kPinned) return false;
    link = session.pin;
    // The command's own timeout starts again on the new server.
    pending.arrival = dialects_.of(session).blocking_deadline(text_in(bytes));
  } else {
    link = links_.open_main(session, backend, session.flavor);
    if (link == nullptr || !link->has_room()) return false;
    pending.arrival = turn_.now();
  }
  if (session.tracking != nullptr) [[unlikely]]
    leave_tracking_link(session, pending, bytes);
  pending.is_retry = true;
  requests_.select_database(*link, pending.detail);
  requests_.before_command(*link, pending.is_write && !pending.is_blocking);
  const SyncScope checked(sync_markers_, *link, pending.needs_sync);
  dialects_.of(session).prepare_retry(session, *link, pending, text_in(bytes), asking);
  turn_.copy_borrowed(*link, chunks_);
  link->requests().append(chunks_, bytes);
  requests_.expect(*link, pending);
  ++backend.counters.requests;
  ++backend.counters.retried;
  if (joins_.receives(pending)) joins_.move_fragment(pending, backend.number());
  turn_.attend(*link);
  return true;
}

void HeldRequests::leave_tracking_link(Session& session, const Pending& pending,
                                       const base::ByteChain& bytes) {
  session.keeps_order = true;       // the next commands use the session's own links again
  if (pending.is_blocking) return;  // a blocking command goes to another of these links
  dialects_.of(session).on_untracked(session, *joins_.slot_of(pending), text_in(bytes));
}

void HeldRequests::retry(bool all) {
  if (queue_.empty()) return;
  restore_order();
  auto waiting = std::exchange(queue_, {});
  held_bytes_ = 0;
  std::set<uint64_t> behind;  // clients with an earlier request that is still held
  Askers askers;
  while (!waiting.empty()) {
    HeldRequest held = std::move(waiting.front());
    waiting.pop_front();
    Session* session = joins_.session_of(held.pending);
    // A client that has timed out may repeat the write on a new connection.
    if (session != nullptr && held.pending.missing_from != 0 && session->has_left)
      clients_.end_unanswered(*std::exchange(session, nullptr));
    if (session == nullptr) {
      give_up(held);
      continue;
    }
    const bool due = all || held.retry_at <= turn_.now();
    if (!due || behind.contains(session->client_id)) {
      behind.insert(session->client_id);
      held_bytes_ += held.bytes.size();
      turn_.wake_at(std::max(held.retry_at, turn_.now()));
      queue_.push_back(std::move(held));
      continue;
    }
    --session->deferred;
    if (may_be_applied(held)) {
      give_up(held);
      continue;
    }
    const size_t count = queue_.size();
    if (!awaits_primary(*session, held, askers) && retry_now(*session, held)) {
      // The parts of a request that was split again take its place.
      for (; queue_.size() > count; queue_.pop_back()) {
        held_bytes_ -= queue_.back().bytes.size();
        waiting.push_front(std::move(queue_.back()));
      }
      continue;
    }
    behind.insert(session->client_id);
    held.retry_at = turn_.now() + kPause;
    hold(*session, std::move(held));
  }
}

bool HeldRequests::may_be_applied(const HeldRequest& held) const {
  const uint8_t history = held.pending.missing_from;
  return history != 0 && history != primaries_.primary_of(backends_[held.backend]).history;
}

bool HeldRequests::awaits_primary(const Session& session, const HeldRequest& held, Askers& askers) {
  Backend& from = backends_[held.backend];
  if (primaries_.primary_of(from).is_paused()) return true;
  if (!primaries_.is_in_shard(from)) return false;
  if (primaries_.primary_of(from).has_requests_in_doubt) return true;
  if (primaries_.holds_commands(primaries_.primary_of(from))) return true;
  const auto [entry, is_new] = askers.try_emplace(held.backend);
  std::set<uint64_t>& clients = entry->second;
  if (is_new) {
    from.for_each_link([&](Link& link) {
      for (uint32_t i = 0; i < link.pendings().size(); ++i) {
        if (const Session* asker = joins_.session_of(link.pendings()[i]))
          clients.insert(asker->client_id);
      }
    });
  }
  return clients.contains(session.client_id);
}

bool HeldRequests::retry_now(Session& session, HeldRequest& held) {
  const std::string text = text_in(held.bytes);
  const auto key = dialects_.of(session).first_key_of(text);
  Backend& from = backends_[held.backend];
  PoolRuntime& pool = pools_[from.pool()];
  const auto obey = [&](const SendDecision& decision) {
    if (decision.refusal.empty()) return false;
    held.bytes.clear(chunks_);
    answer(held.pending, "-" + decision.refusal + "\r\n");
    return true;
  };
  if (const SendDecision decision = dialects_.of(session).admit_retry(session, *pool.plan, text);
      !decision.passes()) {
    return obey(decision);
  }
  // Sentinels name one primary, which also takes the requests without a key.
  const bool has_one_primary = pool.plan->follows_servers && !pool.plan->by_slot;
  const MigrationPlan& migration = pool.plan->migration;
  Backend* owner = migration.fence != 0 ? route_again(session, held, text)
                   : has_one_primary    ? &backends_[pool.plan->nodes.front()]
                   : key                ? &backends_.for_key(pool, *key)
                                        : &primaries_.primary_of(from);
  if (owner == nullptr) return true;
  Backend& destination = *owner;
  if (destination.is_paused()) return false;
  if (!primaries_.is_in_shard(destination) && migration.fence_name.empty())
    return send_again(session, destination, held.pending, held.bytes, false);
  if (primaries_.holds_commands(destination)) return false;
  if (destination.lacks_copies() && held.pending.is_write &&
      dialects_.of(session).needs_copies(*pool.plan, text)) {
    if (const SendDecision decision = primaries_.admit_write(destination); !decision.passes())
      return obey(decision);
  }
  if (destination.available())
    return send_again(session, destination, held.pending, held.bytes, false);
  give_up(held);  // no new primary will come
  return true;
}

Backend* HeldRequests::route_again(Session& session, HeldRequest& held, std::string_view request) {
  Backend& former = primaries_.primary_of(backends_[held.backend]);
  const NewRoute route =
      dialects_.of(session).route_again(session, held.pending, request, former, held.is_outdated);
  if (route.backend != nullptr) return route.backend;
  held.bytes.clear(chunks_);
  if (!route.reply.empty()) answer(held.pending, route.reply);
  for (const NewRoute::Part& part : route.parts) {
    if (joins_.receives(part.pending)) joins_.move_fragment(part.pending, former.number());
    hold_unexecuted(former, part.pending, part.request, false);
  }
  if (!route.command.empty()) {
    held.bytes.append(chunks_, route.command);
    dispatch_again(session, held.pending, held.bytes);
  }
  return nullptr;
}

void HeldRequests::restore_order() {
  const auto position = [this](const HeldRequest& held) {
    return joins_.commands_before(held.pending);
  };
  std::map<const Session*, uint32_t> last;
  const bool is_in_order = std::ranges::all_of(queue_, [&](const HeldRequest& held) {
    return std::exchange(last[joins_.session_of(held.pending)], position(held)) <= position(held);
  });
  if (!is_in_order) std::ranges::stable_sort(queue_, {}, position);
}

void HeldRequests::give_up(HeldRequest& held) {
  held.bytes.clear(chunks_);
  held.pending.arrival = turn_.now();  // for the slow log: all its time was spent in the queue
  const Pending& pending = held.pending;
  if (Session* client = joins_.session_of(pending))
    output_.tracer().on_request(*client, *joins_.slot_of(pending), held.backend, pending.arrival);
  const bool is_unknown = may_be_applied(held);
  if (!held.is_lost && !is_unknown) return answer(pending, held.answer);
  Backend& backend = backends_[held.backend];
  ++(is_unknown ? backend.counters.unknown : backend.counters.unavailable);
  const RequestEnd end = is_unknown ? RequestEnd::kUnknown : RequestEnd::kNotExecuted;
  if (joins_.receives(pending))
    return static_cast<Receiver&>(joins_).on_no_reply(backend, pending, end);
  Session* session = clients_.find_live(pending.owner);
  if (session == nullptr) return;
  if (is_unknown) {
    held.answer.clear();
    dialects_.of(*session).append_end(held.answer, backend, pending, end);
  }
  ++pools_[backend.pool()].counters.own_errors;
  if (blocks(pending)) return output_.close_blocked(*session, pending.slot, held.answer);
  if (pending.shape == kSilent || !clients_.hang_up(*session)) answer(pending, held.answer);
}

void HeldRequests::answer(const Pending& pending, std::string_view reply) {
  if (joins_.receives(pending)) {
    joins_.end_fragment(pending, reply);
  } else {
    output_.answer_slot(pending.owner, pending.slot, reply, pending.shape == kSilent);
  }
}

uint16_t HeldRequests::key_slot_in(const Session& session, std::string_view request) const {
  const auto key = dialects_.of(session).first_key_of(request);
  return key ? ring::redis_cluster_slot(*key) : uint16_t{UINT16_MAX};
}

std::optional<HeldRequests::Answered> HeldRequests::find_overtaking(Link& link) {
  const Pending& pending = link.pendings().front();
  Session* session = joins_.session_of(pending);
  if (session == nullptr || session->deferred == 0 || pending.is_upload ||
      link.front_begin() >= pending.end) {
    return std::nullopt;
  }
  uint16_t key_slot = kWholeShard;
  if (!primaries_.is_in_shard(backends_.of(link))) {
    std::string text;
    requests_.copy_front(link, pending, text);
    key_slot = key_slot_in(*session, text);
  }
  const auto slot = joins_.slot_of(pending);
  if (key_slot == UINT16_MAX || !slot) return std::nullopt;
  const Answered later{
      .session = *session, .slot = *slot, .backend = link.backend(), .key_slot = key_slot};
  for (const HeldRequest& held : queue_) {
    if (is_overtaken(held, later)) return later;
  }
  return std::nullopt;
}

bool HeldRequests::is_overtaken(const HeldRequest& held, const Answered& later) {
  if (held.key_slot != later.key_slot || held.backend != later.backend) return false;
  if (joins_.session_of(held.pending) != &later.session) return false;
  const auto slot = joins_.slot_of(held.pending);
  return slot && static_cast<int32_t>(*slot - later.slot) < 0;
}

void HeldRequests::end_overtaken(const Answered& later) {
  std::vector<HeldRequest> overtaken;
  for (auto held = queue_.begin(); held != queue_.end();) {
    if (!is_overtaken(*held, later)) {
      ++held;
      continue;
    }
    held_bytes_ -= held->bytes.size();
    overtaken.push_back(std::move(*held));
    held = queue_.erase(held);
  }
  for (HeldRequest& held : overtaken) {
    --later.session.deferred;
    give_up(held);
  }
}

}  // namespace quorate::relay
