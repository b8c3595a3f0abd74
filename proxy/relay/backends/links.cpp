#include "proxy/relay/backends/links.h"

#include <algorithm>
#include <utility>

#include "proxy/relay/backends/request_faults.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;

namespace {

/// A client with large values sends one request at a time while the backend would owe so many bytes
/// with replies of that client's size. Every other reply would wait until the server has made them.
constexpr size_t kOwedReplyBytes = 16 * limits::kMiB;
/// A read with a reply of this size waits for its session's earlier replies, to get a side link.
/// With smaller replies, that round trip would cost a pipeline more than the reply does.
constexpr size_t kReplyWorthWaiting = 512 * limits::kKiB;

}  // namespace

OrWait<PinResult> Links::pin(Session& session, Backend& backend, uint32_t own) {
  if (primaries_.is_in_shard(backend) || backend.is_paused() ||
      backends_.migration_of(backend).fence != 0) {
    if (primaries_.holds_commands(backend)) return Wait::kPrimary;
    if (backend.is_paused()) return PinResult::kUnavailable;
    if (session.keeps_order && session.slots.in_flight() > own) return Wait::kAnswered;
  }
  if (backend.request_fault()) [[unlikely]] {
    const Pick passed = pass_request_fault(session, backend);
    if (passed == Pick::kUnavailable) return PinResult::kUnavailable;
    if (passed == Pick::kWait && session.dump != nullptr) primaries_.schedule_soon(session);
    if (passed == Pick::kWait) return Wait::kPrimary;
  }
  if (session.pin != nullptr) {
    if (session.pin->backend() == backend.number()) return PinResult::kPinned;
    return Wait::kAnswered;  // the other pinned link is released after its last reply
  }
  Link* link = nullptr;
  // A tracking session pins its tracking link, because all its requests must use that link.
  if (session.tracking != nullptr && backend.available()) {
    const bool has_redirected = session.keeps_order || session.deferred != 0;
    if (has_redirected && session.slots.in_flight() > own) return Wait::kAnswered;
    session.keeps_order = false;
    const auto verdict = dialects_.of(session).pick_tracked(session, backend, link);
    if (verdict.result == Pick::kWait) return verdict.wait;
    if (verdict.result != Pick::kLink) return PinResult::kUnavailable;
    session.set_pin(link);
    return PinResult::kPinned;
  }
  if (session.slots.in_flight() > own) {  // the session's earlier requests must finish first
    return Wait::kAnswered;
  }
  const auto result = lend(session, backend, session.flavor, link);
  if (result == PinResult::kWait) return wait_to_open(session, backend);
  if (result == PinResult::kPinned) session.set_pin(link);
  return result;
}

PinResult Links::lend(const Session& session, Backend& backend, link::Flavor flavor, Link*& link) {
  if (!backend.available()) {
    ++backend.counters.unavailable;
    return PinResult::kUnavailable;
  }
  Link* free = take(session, backend, link::LinkKind::kPinned, flavor);
  if (free == nullptr) {
    const bool just_failed = backend.has_free(link::LinkKind::kPinned, flavor);
    return just_failed ? PinResult::kUnavailable : PinResult::kAllLent;
  }
  if (free->state() == LinkState::kClosed) {
    if (backend.waiters.pinned_opening >= limits::kPinnedOpening) {
      backend.give_back(*free, turn_.now());
      return PinResult::kWait;
    }
    backends_.open(*free);
  }
  free->owner = session.id;
  link = free;
  return PinResult::kPinned;
}

Pick Links::pick_main(const Session& session, Backend& backend, Link*& link) {
  if (primaries_.holds_commands(backend)) return Pick::kWait;
  if (!backend.available() || backend.is_paused()) return Pick::kUnavailable;
  const Pick passed = backend.request_fault() ? pass_request_fault(session, backend) : Pick::kLink;
  if (passed != Pick::kLink) return passed;
  Link* main = open_main(session, backend, session.flavor);
  // Like a resumed waiter, a step may fill the link up to twice its bound.
  if (main == nullptr || !main->has_room() || !main->is_within(2)) return Pick::kWait;
  link = main;
  return Pick::kLink;
}

Link* Links::open_main(const Session& session, Backend& backend, link::Flavor flavor) {
  Link& link = main_link_of(session, backend, flavor);
  return users_.admits(session, link) && backends_.ensure_open(link) ? &link : nullptr;
}

Link* Links::take(const Session& session, Backend& backend, link::LinkKind kind,
                  link::Flavor flavor) {
  const link::UserId user = user_of(session, backend);
  Link* link = backend.take(kind, flavor, user, turn_.now());
  if (link == nullptr || link->user == user) return link;
  if (link->state() != LinkState::kClosed) {
    // A free link has no request and no owner, so it needs no more of LinkCloser::drop() than this.
    receivers_.notify(&Receiver::take_requests, *link, LinkLoss::kUnwanted);
    receivers_.notify(&Receiver::on_link_closing, *link, LinkLoss::kUnwanted);
    backend.count_closed(*link);
    backends_.close(*link);
  }
  link->user = user;
  return link;
}

Link* Links::for_question(const Session& session, Backend& backend) {
  if (!backend.separates_users()) return for_question(backend);
  Link* link = backend.available() ? open_main(session, backend, link::Flavor::kResp2) : nullptr;
  return link != nullptr && link->pendings().size() < limits::kPendingPerLink ? link : nullptr;
}

Link* Links::for_question(Backend& backend) {
  if (!backend.available()) return nullptr;
  Link& link = backend.main_link(link::Flavor::kResp2, 0);
  if (!backends_.ensure_open(link)) return nullptr;
  return link.pendings().size() < limits::kPendingPerLink ? &link : nullptr;
}

bool Links::keep_side_ready(const Session& session, Backend& backend) {
  if (!backend.available()) return false;
  const link::UserId user = user_of(session, backend);
  Link* link = backend.take(link::LinkKind::kSide, session.flavor, user, turn_.now());
  if (link == nullptr) return false;
  if (link->state() == LinkState::kClosed) {
    link->user = user;
    backends_.open(*link);
  }
  backend.give_back(*link, turn_.now());
  return link->state() == LinkState::kReady && link->user == user;
}

Use Links::use_for(Session& session, const Backend& backend, std::string_view request) {
  if (request.size() > limits::kReadBytes) return use_for_large(request.size());
  const size_t expected = backend.large_reads().reply_size(session.flavor, request);
  if (expected == 0) return Use::kAny;
  // Only for such a session does Delivery look at a small reply, which removes the entry.
  session.bulky = std::max<uint8_t>(session.bulky, 1);
  return expected >= kReplyWorthWaiting ? Use::kModerate : Use::kAny;
}

void Links::note_reply_size(Link& link, size_t size) {
  Backend& backend = backends_.of(link);
  const Pending& pending = link.pendings().front();
  if (pending.is_write || pending.kind != link::PendingKind::kClient ||
      link.kind() == link::LinkKind::kPinned ||
      pending.end - link.front_begin() > limits::kReadBytes ||
      (size <= limits::kReadBytes && backend.large_reads().empty())) {
    return;
  }
  backend.note_reply_size(link.flavor(), link.front_request(chunks_, scratch_), size, turn_.now());
}

bool Links::retry_on_side(Link& link, const Pending& pending, Session& session) {
  const bool later_write = session.has_write_after(pending.slot);
  Backend& backend = backends_.of(link);
  // A session has one side link, so it retries at only one backend at a time.
  const auto here = std::ranges::count_if(
      backend.waiters.deferred,
      [&](const link::DeferredAsk& ask) { return ask.pending.owner == session.id; });
  const bool is_aside_elsewhere =
      session.deferred != here ||
      (session.side != nullptr &&
       (session.side->backend() != link.backend() || session.side->flavor() != link.flavor()));
  if (pending.is_write || pending.is_retry || later_write || is_aside_elsewhere ||
      session.deferred == UINT16_MAX || backends_.is_outdated(link)) {
    return false;
  }
  // No client's holdings include the copy of the request, so shedding could not free it.
  if (pending.end - link.front_begin() > limits::kKiB && memory_.is_tight()) return false;
  link::DeferredAsk ask;
  ask.pending = pending;
  ask.pending.is_retry = true;
  ask.pending.arrival = turn_.now();  // the server has answered in time
  link.requests().copy_range(chunks_, link.front_begin(), pending.end, ask.bytes);
  ++backend.counters.retried;
  ++session.deferred;
  // The session's next commands must wait, because earlier reads may still move to the side link.
  session.keeps_order = true;
  clients_.check_stalls_soon();
  backend.waiters.deferred.push_back(std::move(ask));
  serve_side_waiters(backend);
  return true;
}

bool Links::waits_for(Session& session, Link& link) {
  if (link.takes_commands()) [[likely]]
    return false;
  if (link.is_lent()) {
    backends_.of(link).waiters.for_queue.push_back(session.id);
    return true;
  }
  if (session.id == resumed_waiter_ && link.has_room() && link.is_within(2)) return false;
  link.waiters.push_back(session.id);
  return true;
}

Session* Links::find_waiter() {
  for (; !offering_.empty() && !memory_.must_measure(); offering_.pop_back()) {
    Link& link = *offering_.back();
    while (!link.waiters.empty() && link.takes_commands()) {
      Session* session = clients_.find(link.waiters.front());
      link.waiters.pop_front();
      if (session == nullptr || session->wait != Wait::kBackend) continue;
      resumed_waiter_ = session->id;
      session->wait = Wait::kNone;
      return session;
    }
    link.waiters.trim(0);
  }
  return nullptr;
}

void Links::dismiss_waiters(Link& link) {
  std::erase(offering_, &link);
  // The session that is scheduled last runs first.
  for (uint32_t place = link.waiters.size(); place-- > 0;) clients_.on_room(link.waiters[place]);
  link.waiters = {};
}

Wait Links::wait_to_open(const Session& session, Backend& backend) {
  backend.waiters.for_pin.push_back(session.id);
  return Wait::kBackend;
}

void Links::wake_queue_waiters(Backend& backend) {
  for (const base::SlabId session : backend.waiters.for_queue) clients_.on_room(session);
  backend.waiters.for_queue.clear();
}

void Links::wake_pin_waiters(Backend& backend) {
  const uint32_t opening = backend.waiters.pinned_opening;
  uint32_t room = limits::kPinnedOpening > opening ? limits::kPinnedOpening - opening : 1;
  while (!backend.waiters.for_pin.empty() && (room > 0 || !backend.available())) {
    Session* session = clients_.find_live(backend.waiters.for_pin.front());
    backend.waiters.for_pin.pop_front();
    if (session == nullptr) continue;
    if (session->has_steps()) {
      clients_.schedule(*session);
    } else if (session->wait == Wait::kBackend) {
      clients_.resume(*session);
    } else {
      continue;
    }
    if (room > 0) --room;
  }
}

void Links::serve_side_waiters(Backend& backend) {
  while (!backend.waiters.deferred.empty()) {
    link::DeferredAsk& ask = backend.waiters.deferred.front();
    Session* session = clients_.find_live(ask.pending.owner);
    if (session != nullptr) {
      Link* side = session->side;
      if (side == nullptr) {
        side = take(*session, backend, link::LinkKind::kSide, session->flavor);
        if (side == nullptr) return;
        side->owner = session->id;
        session->set_side(side);
        if (side->state() == LinkState::kClosed) backends_.open(*side);
      }
      --session->deferred;
      if (side->speaks_resp()) {
        requests_.select_database(*side, ask.pending.detail);
      }
      if (ask.pending.needs_sync) side->sync.ran_unknown = true;
      side->requests().append(chunks_, ask.bytes);
      ask.pending.arrival = turn_.now();
      requests_.expect(*side, ask.pending);
      turn_.attend(*side);
      if (session->wait != Wait::kNone) clients_.resume_if_possible(*session);
    }
    ask.bytes.clear(chunks_);
    backend.waiters.deferred.pop_front();
  }
  while (!backend.waiters.for_side.empty()) {
    Session* session = clients_.find(backend.waiters.for_side.front());
    if (session != nullptr && session->wait == Wait::kSideLink) {
      if (!backend.has_free(link::LinkKind::kSide, session->flavor)) return;
      clients_.resume(*session);  // the session takes the link when it runs
      backend.waiters.for_side.pop_front();
      return;  // the next session is served when that link is given back
    }
    backend.waiters.for_side.pop_front();
  }
}

std::string Links::all_lent(const Backend& backend) {
  return "all " + std::to_string(backend.limits().pinned_connections) +
         " pinned_connections to backend " + backend.label() + " are in use";
}

std::string Links::all_lent_error(const Backend& backend) {
  return "ERR " + all_lent(backend) +
         " by blocked clients, transactions, CLIENT TRACKING and MONITOR";
}

OrWait<Pick> Links::pick_slow_path(Session& session, Backend& backend, Use use, Link*& link) {
  const bool large = use == Use::kModerate || use == Use::kLarge;
  const auto refuse = [&backend] {
    ++backend.counters.unavailable;
    return Pick::kUnavailable;
  };
  if (primaries_.holds_commands(backend)) [[unlikely]]
    return Wait::kPrimary;
  if (!backend.available() || backend.is_paused()) [[unlikely]]
    return refuse();
  if (backend.request_fault()) [[unlikely]] {
    const Pick passed = pass_request_fault(session, backend);
    if (passed == Pick::kUnavailable) return passed;
    if (passed == Pick::kWait) return Wait::kPrimary;
  }
  if (backend.is_backed_up()) [[unlikely]] {
    backend.waiters.for_queue.push_back(session.id);
    return Wait::kBackend;
  }

  if (session.keeps_order) [[unlikely]] {
    if (session.slots.in_flight() != 0) return Wait::kAnswered;
    session.keeps_order = false;
  }
  if (session.tracking != nullptr && !session.is_quorum() &&
      backend.pool() == session.listener_pool) [[unlikely]] {
    if (session.deferred != 0) return Wait::kAnswered;
    return dialects_.of(session).pick_tracked(session, backend, link);
  }
  if (session.bulky > 0 && session.slots.in_flight() != 0 &&
      session.pacing.largest_value() * backend.counters.in_flight > kOwedReplyBytes) [[unlikely]] {
    return Wait::kAnswered;
  }
  Link* chosen = nullptr;
  if (session.pin != nullptr && session.pin->backend() == backend.number()) [[unlikely]] {
    chosen = session.pin;  // requests of every size follow the pin, to keep their order
  } else if (session.side != nullptr || session.deferred != 0) [[unlikely]] {
    // While the session has requests on a side link, its next requests to that backend follow.
    if (session.side == nullptr || session.deferred != 0) return Wait::kAnswered;
    if (session.side->backend() == backend.number() && session.side->flavor() == session.flavor) {
      // A long pipeline gives the link back when other sessions need a side link.
      const bool is_needed = !backend.waiters.for_side.empty() || !backend.waiters.deferred.empty();
      if (is_needed && session.slots.in_flight() != 0) return Wait::kAnswered;
      chosen = session.side;
    } else if (large) {
      return Wait::kAnswered;
    }
  } else if (large || (session.bulky > 0 && use == Use::kAny)) [[unlikely]] {
    if (session.slots.in_flight() == 0) {
      chosen = take(session, backend, link::LinkKind::kSide, session.flavor);
      if (chosen != nullptr) {
        chosen->owner = session.id;
        session.set_side(chosen);
      } else if (large && use != Use::kModerate) {
        if (queue_for_side(session, backend)) return Wait::kSideLink;
        return Pick::kUnavailable;
      }
    } else if (large) {
      return Wait::kAnswered;
    }
  }
  if (chosen == nullptr) {
    if (backend.has_retiring() && session.slots.in_flight() != 0) [[unlikely]] {
      return Wait::kAnswered;
    }
    chosen = &main_link_of(session, backend, session.flavor);
    const Pick admitted = backend.separates_users() ? users_.admit(session, *chosen) : Pick::kLink;
    if (admitted == Pick::kWait) return Wait::kBackend;
    if (admitted == Pick::kUnavailable) return refuse();
  }
  if (!backends_.ensure_open(*chosen)) return refuse();
  if (waits_for(session, *chosen)) [[unlikely]]
    return Wait::kBackend;
  link = chosen;
  return Pick::kLink;
}

Pick Links::pass_request_fault(const Session& session, Backend& backend) {
  const RequestFate fate = fate_of_request(session, backend, turn_.now());
  if (fate.pick == Pick::kUnavailable) ++backend.counters.unavailable;
  if (fate.pick == Pick::kWait) primaries_.resume_soon(fate.until);
  return fate.pick;
}

bool Links::queue_for_side(Session& session, Backend& backend) {
  const bool just_failed = backend.has_free(link::LinkKind::kSide, session.flavor);
  if (just_failed || backend.waiters.for_side.size() >= limits::kSideWaiters) {
    return false;
  }
  if (session.side_deadline == turn_.now()) {
    clients_.report_limit(session, link::ClientLimit::kSideConnections,
                          "a command was refused: no side connection became free in time");
    return false;
  }
  session.side_deadline = turn_.now() + backend.limits().side_wait();
  clients_.check_stalls_soon();
  backend.waiters.for_side.push_back(session.id);
  return true;
}

}  // namespace quorate::relay
