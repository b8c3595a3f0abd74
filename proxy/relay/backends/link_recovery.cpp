#include "proxy/relay/backends/link_recovery.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backends/redis/redirection.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;

namespace {

/// Returns a copy, because closing or retiring a link changes the backend's lists.
std::vector<Link*> open_links_of(Backend& backend) {
  std::vector<Link*> links = backend.links();
  std::erase_if(links, [](const Link* link) {
    return link->state() == LinkState::kClosed || link->is_for_busy_server();
  });
  return links;
}

}  // namespace

void LinkRecovery::on_news(cluster::BackendId id, BackendNews news) {
  Backend* subject = backends_.find(id);
  if (subject == nullptr || subject->removed()) return;
  switch (news) {
    case BackendNews::kAnswers: reconnect_now(*subject); break;
    case BackendNews::kDown: stop_reconnecting(*subject); break;
    case BackendNews::kUnreachable: abandon_links(*subject); break;
    case BackendNews::kReadonly: renew_links(*subject); break;
    case BackendNews::kReplaced: close_stale_links(*subject); break;
    case BackendNews::kNewAddress: leave_address(*subject); break;
    case BackendNews::kConnectionClosed:
    case BackendNews::kConnectionSilent:
      closer_.close_idle_links(*subject, news == BackendNews::kConnectionSilent);
      receivers_.notify(&Receiver::on_dead_connection, *subject,
                        news == BackendNews::kConnectionSilent);
      break;
  }
}

void LinkRecovery::on_removed(Backend& backend) {
  backend.set_removed();
  for (Link* link : backend.links()) {
    if (link->is_feed() && primaries_.has_other_primary(backend))
      continue;  // the feed moves to the new primary
    if (link->pendings().empty()) {
      closer_.give_up(*link);
    } else if (!link->is_lent() && link->state() == LinkState::kReady) {
      backend.retire(*link);
    } else if (!link->is_lent() || !link->pendings().back().is_blocking) {
      continue;  // a connecting link retires when it is ready, a lent link when it is given back
    } else {
      // The blocked command gets a timeout: no write will wake it, and the server may stay silent.
      link->pendings().back().arrival = std::min(link->pendings().back().arrival, turn_.now());
      turn_.wake_at(turn_.now() + backend.limits().wait_limit());
    }
  }
}

void LinkRecovery::on_reused(Backend& backend, const BackendPlan& plan) {
  closer_.refuse_waiters(backend);
  for (Link* link : backend.links()) closer_.give_up(*link);
  backend.reuse(plan.label, plan.reuses, turn_.now());
}

void LinkRecovery::on_primaries_changed(const Primaries::Changes& changes) {
  for (const cluster::BackendId id : changes.dropped) {
    closer_.refuse_waiters(backends_[id]);
    for (Link* link : open_links_of(backends_[id])) closer_.give_up(*link);
  }
  if (changes.moves.empty()) return;
  // A former primary may still refuse a command, which must then run before its client's next one.
  clients_.for_each([](Session& session) {
    if (session.slots.in_flight() != 0) session.keeps_order = true;
  });
  for (const Primaries::Changes::Move& move : changes.moves) {
    Backend& former = backends_[move.former];
    reconnect_now(primaries_.primary_of(former));
    closer_.refuse_waiters(former);
    for (Link* link : open_links_of(former)) {
      if (!link->is_feed()) leave_former_primary(former, *link);
    }
    receivers_.notify(&Receiver::on_primary_changed, former, move.is_planned);
  }
}

void LinkRecovery::leave_former_primary(Backend& former, Link& link) {
  const bool is_open = link.state() == LinkState::kReady || link.state() == LinkState::kRetiring;
  if (!is_open || former.ejected() || link.pendings().empty()) return closer_.give_up(link);
  link::Pending& last = link.pendings().back();
  if (last.is_blocking) {
    if (!last.is_write && !link.partly_delivered()) return closer_.give_up(link);
    // Only the server knows whether a pop has taken an element. It says so when it steps down.
    last.arrival = std::min(last.arrival, turn_.now());
    turn_.wake_at(turn_.now() + former.limits().wait_limit());
  }
  former.retire(link);
  Session* owner = link.is_lent() ? clients_.find_live(link.owner) : nullptr;
  if (owner != nullptr && owner->pin == &link && std::exchange(owner->holds_pin, false)) {
    dialects_.of(*owner).on_pin_lost(*owner);
  }
}

void LinkRecovery::leave_address(Backend& backend) {
  std::vector<Link*> links = backend.links();
  std::erase_if(links, [](const Link* link) { return link->state() == LinkState::kClosed; });
  // This comes first, because only a main link at the former address can unblock a command.
  std::erase_if(links, [this](Link* link) {
    Session* owner = link->is_blocked() ? clients_.find_live(link->owner) : nullptr;
    if (owner == nullptr) return false;
    link->redis.is_at_former_address = true;
    if (link->state() != LinkState::kReady) return false;
    dialects_.of(*owner).take_back(*owner);
    return link->state() == LinkState::kRetiring;
  });
  for (Link* link : links) {
    if (link->is_feed() && link->state() == LinkState::kReady) {
      // Another worker or proxy may have published at the new address already.
      closer_.drop(*link, LinkLoss::kClosed);
    } else if (!link->is_blocked() && (link->is_lent() || link->kind() == link::LinkKind::kMain)) {
      leave_former_primary(backend, *link);
    } else {
      closer_.give_up(*link);
    }
  }
  backend.databases.clear();
  backend.end_backoff(turn_.now());
  turn_.wake_at(turn_.now());
}

void LinkRecovery::close_waiting_links(Backend& backend, base::Instant unless_heard_after) {
  std::vector<Link*> links;
  backend.for_each_link([&](Link& link) {
    if (link.times.last_received > unless_heard_after) return;
    const Session* owner = link.is_lent() ? clients_.find_live(link.owner) : nullptr;
    const bool listens =
        link.kind() == link::LinkKind::kTracking ||
        (owner != nullptr && (owner->tracking != nullptr || owner->monitor != nullptr));
    if (link.is_blocked() || listens || (link.is_feed() && link.state() != LinkState::kClosed)) {
      links.push_back(&link);
    }
  });
  for (Link* link : links) {
    closer_.drop(*link, link->is_feed() ? LinkLoss::kStuck : LinkLoss::kUnwanted);
  }
}

void LinkRecovery::look_for_readonly(Link& link, std::string_view replies) {
  if (link.pendings().empty() || link.state() != LinkState::kReady) return;
  const PoolPlan& plan = *backends_.pool_of(link).plan;
  const bool is_plain = plan.protocol == cluster::Protocol::kRedis && !plan.follows_servers &&
                        !cluster::keeps_copies(plan.consistency);
  if (!is_plain || !redis::has_replica_error(replies)) return;
  Backend& backend = backends_.of(link);
  const auto is_stale_lent = [&] {
    return link.is_lent() && backend.reconnects.is_stale(link.opening());
  };
  if (!is_stale_lent() && renew_links(backend)) {
    backends_.report(backend.number(), LinkEvent::Kind::kReadonly, LinkLoss::kUnwanted);
  }
  // A client that tracks keys would never give its connection back.
  if (is_stale_lent()) link.retire();
}

void LinkRecovery::reconnect_now(Backend& backend) {
  backend.end_backoff(turn_.now());
  if (!backend.down()) return;
  // An attempt from the time of the outage may never be answered.
  for (Link* link : open_links_of(backend)) {
    if (link->kind() == link::LinkKind::kMain && link->pendings().empty()) {
      closer_.give_up(*link);
    }
  }
  turn_.wake_at(turn_.now());
}

void LinkRecovery::stop_reconnecting(Backend& backend) {
  if (!backend.down() && !open_links_of(backend).empty()) return;
  backend.set_down(base::kNever);
  closer_.refuse_waiters(backend);
}

void LinkRecovery::abandon_links(Backend& backend) {
  const auto links = open_links_of(backend);
  base::Instant heard{};
  for (const Link* link : links) heard = std::max(heard, link->times.last_received);
  if (!links.empty() && heard + link::kLateReply > turn_.now()) {
    bool has_hung_link = false;
    for (Link* link : links) {
      if (link->silent_since() < heard - link::kLateReply && !clients_.stalls(*link)) {
        closer_.give_up(*link);
        has_hung_link = true;
      }
    }
    if (has_hung_link) close_waiting_links(backend, heard - link::kLateReply);
    return;
  }
  if (backend.down()) return;
  close_waiting_links(backend);
  backend.set_down(turn_.now());
  backends_.report(backend.number(), LinkEvent::Kind::kDown, LinkLoss::kTimedOut);
  for (Link* link : links) closer_.give_up(*link);
  turn_.wake_at(turn_.now());
}

bool LinkRecovery::renew_links(Backend& backend) {
  if (!backend.reconnects.begin(backends_.last_opening(), turn_.now())) return false;
  for (Link* link : open_links_of(backend)) {
    if (!link->is_feed()) replace_link(backend, *link);
  }
  return true;
}

void LinkRecovery::on_new_users(Backend& backend) {
  for (Link* link : open_links_of(backend)) {
    if (link->kind() == link::LinkKind::kMain || link->is_lent()) replace_link(backend, *link);
  }
}

void LinkRecovery::on_new_login(Backend& backend, bool were_plain) {
  backend.reconnects.force(backends_.last_opening());
  backend.last_refusal.clear();
  reconnect_now(backend);
  on_new_users(backend);
  receivers_.notify(&Receiver::on_new_login, backend, were_plain);
}

void LinkRecovery::replace_link(Backend& backend, Link& link) {
  if (link.owner != base::SlabId{}) return;
  if (link.pendings().empty()) {
    closer_.give_up(link);
  } else if (link.state() == LinkState::kReady) {
    backend.retire(link);
  }
}

void LinkRecovery::close_stale_links(Backend& backend) {
  for (Link* link : open_links_of(backend)) {
    if (!backend.reconnects.is_stale(link->opening())) continue;
    if (link->is_feed()) {
      closer_.drop(*link, LinkLoss::kClosed);  // the subscribers are closed
    } else if (link->kind() == link::LinkKind::kPinned) {
      const bool ends_soon = !link->pendings().empty() && !link->pendings().back().is_blocking;
      if (!ends_soon) {
        closer_.give_up(*link);
      } else if (link->state() == LinkState::kReady) {
        link->retire();
      }
    }
  }
}

}  // namespace quorate::relay
