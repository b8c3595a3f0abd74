// What servers that know better than the plan say in place of a reply, in pools that follow them
// (PoolPlan::follows_servers). A client sees none of it:
//
//   MOVED, ASK       the request goes on to the server that was named, behind what its client asked
//                    there; the control thread is told to look again at who has which slot
//   TRYAGAIN, CLUSTERDOWN, READONLY; MOVED to a server nobody knows; MOVED a second time
//                    the request is held and asked again, until it was for wait_limit(), or
//                    the server has carried out what its client had sent behind it
//
// All of them were certainly not executed, so writes may be repeated. (What a script returns may
// look the same: RedisDialect::may_be_of_script.) While a request of a session is held its later
// commands wait, and so they do when a new plan finds some in flight: commands of one client on one
// key take effect in the order sent, wherever the key goes.
//
// A read that was answered behind such a request, on keys of the same slot, comes again after it.
// One that was lost with a replica is held, too, and goes to the primary.
//
// What is bound to one connection cannot move: a transaction there is refused with -TRYAGAIN, and
// begins anew at the right place when the client tries again.
#include <algorithm>
#include <set>

#include "backends/redis/redirection.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;
using redis::Redirection;

namespace {

constexpr std::string_view kMovedAway =
    "-TRYAGAIN the key's slot has moved to another node: try again\r\n";
constexpr std::string_view kAsking = "*1\r\n$6\r\nASKING\r\n";
constexpr std::chrono::milliseconds kPause{20};
/// Since when a request is held is kept in these, in 16 bits: never 0, and not for longer than
/// this.
constexpr std::chrono::milliseconds kTick{16};
constexpr base::Duration kLongestHold = std::chrono::minutes(15);
/// So often is the control thread told.
constexpr std::chrono::milliseconds kNoteEvery{50};

uint16_t tick_of(base::Instant now) {
  const auto ticks = static_cast<uint16_t>(now.time_since_epoch() / kTick);
  return ticks == 0 ? uint16_t{1} : ticks;
}

bool names_server(const Redirection& to) {
  return to.kind == Redirection::Kind::kMoved || to.kind == Redirection::Kind::kAsk;
}

/// Of the request's keys; UINT16_MAX if it has none.
uint16_t key_slot_in(std::string_view request) {
  const auto key = RedisDialect::first_key_of(request);
  return key ? cluster::redis_cluster_slot(*key) : uint16_t{UINT16_MAX};
}

bool is_watch(const Pending& pending) {
  return pending.kind == PendingKind::kReply && pending.opcode == RedisDialect::kWatching;
}

}  // namespace

/// True: the reply was none, and has been dealt with.
bool Relay::redirect(Link& link, const ReplyPiece& piece) {
  if (!piece.whole()) return false;
  const Redirection to = redis::redirection_of(piece.view());
  if (to.kind == Redirection::Kind::kNone) return false;
  Backend& backend = backend_of(link);
  if (to.kind == Redirection::Kind::kNotHere && !is_replica(backend)) return false;
  const Pending pending = link.pendings().front();
  const bool is_kept = !pending.is_upload && link.front_begin() < pending.end;
  if (is_kept) {
    std::string request;
    copy_request(link, pending, request);
    if (RedisDialect::may_be_of_script(request, piece.view())) return false;
  }
  // (The others say nothing of who has the slot.)
  const bool is_news = to.kind == Redirection::Kind::kMoved ||
                       to.kind == Redirection::Kind::kPrimary ||
                       piece.view().starts_with("-CLUSTERDOWN ");
  if (is_news && now_ - moved_noted_ >= kNoteEvery) {
    moved_noted_ = now_;
    note_event(backend.number(), LinkEvent::Kind::kMoved, LinkLoss::kUnwanted);
  }
  if (!is_kept) return false;  // only where keys have no slots: no other server is named there
  if (pending.kind == PendingKind::kRound ||
      (link.kind() == link::LinkKind::kPinned && !pending.is_blocking)) {
    if (names_server(to)) return refuse_on_pin(link, pending);
    Session* watcher = is_watch(pending) ? find_live(pending.owner) : nullptr;
    if (watcher != nullptr) redis_->on_watch_refused(*watcher, pending.slot);
    return false;
  }
  Session* session = session_of(pending);
  if (session == nullptr) return false;
  ReplyGuard::note_answered(link, session->id);
  base::ByteChain bytes;
  link.requests().copy_range(chunks_, link.front_begin(), pending.end, bytes);
  const std::string answer(names_server(to) ? kMovedAway : piece.view());
  Backend* target = nullptr;
  if (names_server(to)) {
    const BackendPlan& own = *backend_plans_[link.backend()];
    target = server_at(*pool_of(link).plan, to.host.empty() ? own.host : to.host, to.port);
  }
  finish_pending(link);
  // Nodes that send each other's clients back and forth are to do so slowly.
  const bool asks = to.kind == Redirection::Kind::kAsk;
  const bool at_once = (asks || !pending.is_retry) && session->deferred == 0;
  if (target != nullptr && at_once && send_again(*session, *target, pending, bytes, asks)) {
    return true;
  }
  hold_request(*session, {.pending = pending,
                          .bytes = std::move(bytes),
                          .backend = backend.number(),
                          .retry_at = now_ + kPause,
                          .answer = answer});
  return true;
}

bool Relay::refuse_on_pin(Link& link, const Pending& pending) {
  Session* session = find_live(pending.owner);
  deliver(link,
          {.bytes = kMovedAway.data(), .size = kMovedAway.size(), .first = true, .last = true});
  if (session == nullptr || pending.kind != PendingKind::kReply) return true;
  const bool is_over = is_watch(pending) && redis_->on_watch_refused(*session, pending.slot);
  if (!is_over) redis_->on_pin_moved(*session);
  return true;
}

/// False: not now; the bytes are still the caller's.
bool Relay::send_again(Session& session, Backend& backend, Pending pending, base::ByteChain& bytes,
                       bool asking) {
  if (!backend.available()) return false;
  Link* link = nullptr;
  if (pending.is_blocking) {
    const Wait wait = session.wait;
    const auto result = pin(session, backend, session.slots.in_flight());
    session.wait = wait;  // it waits for the reply, whatever pin() would have it wait for
    if (result != PinResult::kPinned) return false;
    link = session.pin;
    std::string text(bytes.size(), '\0');
    bytes.copy_out(0, text.size(), text.data());
    pending.arrival = redis_->patience_with(text);  // it waits as long again
  } else {
    link = &backend.main_link(session.flavor, session.id.place);
    if (link->state() == LinkState::kClosed) {
      if (now_ < link->not_before()) return false;
      open_link(*link);
    }
    if (!link->has_room()) return false;
    pending.arrival = now_;
  }
  pending.is_retry = true;
  select_database(*link, static_cast<uint16_t>(pending.detail));
  const ReplyGuard::Fenced fenced(guard_, *link, pending.needs_fences);
  if (asking) {
    append_request(*link, kAsking.data(), kAsking.size());
    push_pending(*link, {.detail = link->database(), .arrival = now_});
  }
  if (through_.link == link) settle_through();
  link->requests().append(chunks_, bytes);
  push_pending(*link, pending);
  ++backend.counters.requests;
  ++backend.counters.retried;
  if (pending.kind == PendingKind::kFragment) {
    if (Join* join = joins_.find(pending.owner)) {
      join->fragments()[pending.slot].backend = backend.number();
    }
  }
  attend(*link);
  return true;
}

void Relay::hold_request(Session& session, HeldRequest held) {
  const base::Duration limit = backends_[held.backend]->limits().wait_limit();
  const size_t size = held.bytes.size();
  const uint16_t tick = tick_of(now_);
  if (held.pending.opcode == 0) held.pending.opcode = tick;  // since when
  const base::Duration waited = kTick * static_cast<uint16_t>(tick - held.pending.opcode);
  if (waited >= std::min(limit, kLongestHold) || session.deferred == UINT16_MAX ||
      held_.size() >= limits::kHeldRequests || held_bytes_ + size > limits::kHeldRequestBytes) {
    return end_held(held);
  }
  if (!held.key_slot) {
    std::string text(size, '\0');
    held.bytes.copy_out(0, size, text.data());
    held.key_slot = key_slot_in(text);
  }
  ++session.deferred;
  held_bytes_ += size;
  note_deadline(held.retry_at);
  held_.push_back(std::move(held));
}

/// The server answers what a client sent after a request of it that is held, on keys of the same
/// slot (it had that for a moment only, or takes no writes). A read is held, too: true, the reply
/// has been dealt with. Behind a write that was carried out the older one cannot come any more.
bool Relay::overtakes(Link& link, const ReplyPiece& piece) {
  const Pending pending = link.pendings().front();
  Session* session = session_of(pending);
  if (session == nullptr || session->deferred == 0 || pending.is_upload || !piece.first ||
      link.front_begin() >= pending.end) {
    return false;
  }
  std::string text;
  copy_request(link, pending, text);
  const uint16_t key_slot = key_slot_in(text);
  const auto own = slot_of(pending);
  if (key_slot == UINT16_MAX || !own) return false;
  const auto is_overtaken = [&](const HeldRequest& held) {
    if (held.key_slot != key_slot || held.backend != link.backend()) return false;
    const auto slot = session_of(held.pending) == session ? slot_of(held.pending) : std::nullopt;
    return slot && static_cast<int32_t>(*slot - *own) < 0;
  };
  if (std::ranges::none_of(held_, is_overtaken)) return false;
  if (!pending.is_write && piece.whole() && link.kind() != link::LinkKind::kPinned) {
    base::ByteChain bytes;
    link.requests().copy_range(chunks_, link.front_begin(), pending.end, bytes);
    const std::string answer(piece.view());
    finish_pending(link);
    hold_request(*session, {.pending = pending,
                            .bytes = std::move(bytes),
                            .backend = link.backend(),
                            .retry_at = now_ + kPause,
                            .answer = answer});
    return true;
  }
  std::vector<HeldRequest> overtaken;
  for (auto held = held_.begin(); held != held_.end();) {
    if (!is_overtaken(*held)) {
      ++held;
      continue;
    }
    held_bytes_ -= held->bytes.size();
    overtaken.push_back(std::move(*held));
    held = held_.erase(held);
  }
  for (HeldRequest& held : overtaken) {
    --session->deferred;
    end_held(held);
  }
  return false;
}

void Relay::end_held(HeldRequest& held) {
  held.bytes.clear(chunks_);
  const Pending& pending = held.pending;
  if (pending.kind == PendingKind::kFragment) {
    Join* join = joins_.find(pending.owner);
    if (join == nullptr) return;
    Fragment& fragment = join->fragments()[pending.slot];
    fragment.reply = held.answer;
    fragment.end = FragmentEnd::kAnswered;
    if (--join->open_fragments == 0) finish_join(*join);
  } else if (Session* session = find_live(pending.owner)) {
    const size_t size = pending.shape == kSilent ? 0 : held.answer.size();
    fill_slot(*session, pending.slot, held.answer.data(), size, true);
  }
}

/// Those whose time has come, or all of them: in the order in which they came, for each session.
void Relay::ask_held_again(bool all) {
  if (held_.empty()) return;
  auto waiting = std::exchange(held_, {});
  held_bytes_ = 0;
  std::set<uint64_t> behind;  // sessions one of whose requests is held on
  std::string text;
  for (HeldRequest& held : waiting) {
    Session* session = session_of(held.pending);
    if (session == nullptr) {
      end_held(held);
      continue;
    }
    const bool due = all || held.retry_at <= now_;
    if (!due || behind.contains(session->client_id)) {
      behind.insert(session->client_id);
      held_bytes_ += held.bytes.size();
      note_deadline(std::max(held.retry_at, now_));
      held_.push_back(std::move(held));
      continue;
    }
    --session->deferred;
    text.resize(held.bytes.size());
    held.bytes.copy_out(0, text.size(), text.data());
    Backend* home = redis_->home_of(pool(session->pool), text);
    if (home == nullptr) home = backends_[held.backend].get();
    if (send_again(*session, *home, held.pending, held.bytes, false)) continue;
    behind.insert(session->client_id);
    held.retry_at = now_ + kPause;
    hold_request(*session, std::move(held));
  }
}

Backend* Relay::server_at(const PoolPlan& plan, std::string_view host, uint16_t port) {
  const auto is_it = [&](cluster::BackendId id) {
    const BackendPlan& server = *backend_plans_[id];
    return server.port == port && server.host == host;
  };
  for (const cluster::BackendId member : plan.members) {
    if (is_it(member)) return backends_[member].get();
  }
  for (const auto& replicas : plan.replicas) {
    for (const cluster::BackendId replica : replicas) {
      if (is_it(replica)) return backends_[replica].get();
    }
  }
  return nullptr;
}

bool Relay::is_replica(const Backend& backend) const {
  const PoolPlan& plan = *pools_[backend.pool()]->plan;
  return std::ranges::any_of(plan.replicas, [&](const auto& replicas) {
    return std::ranges::find(replicas, backend.number()) != replicas.end();
  });
}

/// The pool's keys may have other owners now.
void Relay::settle_sessions(cluster::PoolId id) {
  sessions_.for_each([id](Session& session) {
    if (session.pool == id && session.slots.in_flight() != 0) session.unsettled = true;
  });
}

}  // namespace quorate::relay
