#include "proxy/relay/backends/lent_links.h"

#include <chrono>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

namespace {

constexpr base::Duration kLentLinkIdleTimeout = std::chrono::seconds(30);
/// The longest time that a lent link may stand still while other clients need it.
constexpr base::Duration kStallWhenNeeded = std::chrono::seconds(2);
/// The replies of a link that no other client needs are buffered after this time. The link may
/// stand still for twice this time.
constexpr base::Duration kStallWhenNotNeeded = std::chrono::seconds(limits::kSlowReaderSeconds / 2);

/// Returns true if `lent` carries a list of keys: memcached pools pin links for nothing else.
/// Such a link is used only once; proxy/memcached/key_dumps.h explains why.
bool is_for_dump(const Link& lent) {
  return lent.kind() == link::LinkKind::kPinned && !lent.speaks_resp();
}

}  // namespace

void LentLinks::unpin(Session& session) {
  session.holds_pin = false;
  if (session.pin != nullptr) release_if_idle(session, *session.pin);
}

void LentLinks::drop_pin(Session& session) {
  session.holds_pin = false;
  closer_.give_up(*session.pin);
}

void LentLinks::lose_pin(Session& session) { closer_.give_up(*session.pin); }

void LentLinks::finish_request(Link& lent) {
  const Pending pending = lent.pendings().front();
  lent.pop();
  Session* session = clients_.find_live(lent.owner);
  if (session == nullptr) return;
  // An upload that is still arriving is the link's last request. Earlier ones are complete.
  if (pending.is_upload && lent.pendings().empty() && session->uploads_to(lent)) {
    session->large->answered = true;
  }
  if (session->tracking != nullptr && pending.kind == PendingKind::kClient) {
    session->tracking->note_reply(lent, pending.slot);
  }
  release_if_idle(*session, lent);
  // A discarded reply fills no slot, but the session may wait until this link is idle.
  if (session->wait != Wait::kNone) clients_.resume_if_possible(*session);
}

void LentLinks::release_if_idle(Session& session, Link& lent) {
  if (!lent.pendings().empty()) return;
  if (session.uploads_to(lent)) return;
  if (&lent == session.pin && session.holds_pin) return;
  Backend& backend = backends_.of(lent);
  // A late CLIENT UNBLOCK must not hit the next user of an interrupted link.
  if (backend.removed() || lent.state() == LinkState::kRetiring || lent.redis.is_interrupted ||
      is_for_dump(lent)) {
    return closer_.give_up(lent);
  }
  if (session.tracking != nullptr && session.tracking->find(lent) != nullptr) {
    if (&lent == session.pin) session.set_pin(nullptr);
    return;
  }
  if (session.monitor != nullptr && lent.framer.expects_lines()) return;
  if (backend.reconnects.is_stale(lent.opening()) || lent.user != user_of(session, backend))
    return closer_.give_up(lent);
  if (&lent == session.pin) {
    session.set_pin(nullptr);
  } else {
    session.set_side(nullptr);
  }
  if (!lent.wants_reading) {  // reading was paused for this client only
    lent.wants_reading = true;
    turn_.attend(lent);
    if (!lent.carry.empty()) backends_.resume_later(lent);
  }
  lent.trim();
  sync_markers_.on_given_back(lent);
  backend.give_back(lent, turn_.now());
  turn_.wake_at(idle_deadline(lent));
  links_.serve_side_waiters(backend);
  if (!backend.waiters.for_pin.empty()) [[unlikely]]
    links_.wake_pin_waiters(backend);
}

base::Instant LentLinks::idle_deadline(const Link& free) {
  return free.times.given_back +
         (free.user != link::kNoUser ? kUserLinkIdleTimeout : kLentLinkIdleTimeout);
}

void LentLinks::reclaim_stalled(Backend& backend, const std::vector<Link*>& links) {
  // At most one link is reclaimed for each waiting client.
  size_t waiting = backend.waiters.for_side.size() + backend.waiters.deferred.size();
  for (Link* lent : links) {
    Session* holder = lent->is_lent() ? clients_.find(lent->owner) : nullptr;
    if (holder == nullptr) continue;
    const bool uploads = holder->uploads_to(*lent);
    const bool is_unread = !lent->wants_reading && !lent->pendings().empty();
    if (holder->dead) {  // a dead session needs no more replies
      closer_.give_up(*lent);
    } else if ((uploads || is_unread) && !lent->is_gated) {
      clients_.check_stalls_soon();
      const bool is_side = lent->kind() == link::LinkKind::kSide;
      const bool is_needed =
          !backend.has_free(lent->kind(), lent->flavor()) && (!is_side || waiting > 0);
      if (reclaim(*holder, *lent, is_needed) && is_needed && is_side) --waiting;
    }
  }
}

bool LentLinks::reclaim(Session& holder, Link& lent, bool is_needed) {
  const bool is_unread = !lent.wants_reading;
  const base::Duration stalled =
      turn_.now() - (is_unread ? lent.times.progress : holder.last_input);
  if (!is_needed && stalled < kStallWhenNotNeeded) return false;
  const bool cannot_fit =
      lent.framer.in_large_reply() && lent.framer.announced() != SIZE_MAX &&
      lent.framer.announced() > pools_[holder.listener_pool].plan->limits.max_client_output;
  if (is_unread && !holder.buffers_lent && !cannot_fit) {
    holder.buffers_lent = true;
    output_.update_flow(holder, lent);
    return true;
  }
  const bool is_clients_fault = is_unread
                                    ? !holder.output.empty()
                                    : holder.wait == Wait::kNone && lent.requests().unsent() == 0;
  const base::Duration timeout = is_needed ? kStallWhenNeeded : 2 * kStallWhenNotNeeded;
  if (!is_clients_fault || stalled < timeout) return false;
  clients_.report_limit(
      holder,
      lent.kind() == link::LinkKind::kSide ? link::ClientLimit::kSideConnections
                                           : link::ClientLimit::kPinnedConnections,
      is_unread ? "the client did not read its reply, and lost its backend connection"
                : "the client did not send the rest of a value, and lost its backend connection");
  closer_.give_up(lent);
  return true;
}

}  // namespace quorate::relay
