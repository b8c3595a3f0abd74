// The relay's part in the health of backends. A worker never judges a backend: it reports what it
// sees (LinkEvent), the control thread probes, and the findings come back (BackendNews).
//
// A failover behind a name or a virtual address takes two steps, as -READONLY alone proves nothing:
//
//   -READONLY --> renew_links(), in every worker: new commands use new connections, and no client
//        |        loses anything
//        +------> the prober connects again, too. If it finds another process: kReplaced closes
//                 what is left at the old one (subscriptions, WATCH, tracking, blocked commands)
#include <algorithm>
#include <vector>

#include "backends/redis/redirection.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;

namespace {

/// A replica that is silent for so long gets no new requests while a majority of others answers.
constexpr base::Duration kSilentReplica = std::chrono::milliseconds(500);

/// A copy, because closing or retiring a link changes the backend's lists.
std::vector<Link*> open_links_of(Backend& backend) {
  std::vector<Link*> links;
  backend.for_each_link([&links](Link& link) {
    if (link.state() != LinkState::kClosed) links.push_back(&link);
  });
  return links;
}

}  // namespace

void Relay::on_backend_news(cluster::BackendId id, BackendNews news, base::Instant now) {
  now_ = now;
  Backend* subject = backend(id);
  if (subject == nullptr || subject->removed()) return;
  switch (news) {
    case BackendNews::kAnswers: reconnect_now(*subject); break;
    case BackendNews::kUnreachable: abandon_links(*subject); break;
    case BackendNews::kReadonly: renew_links(*subject); break;
    case BackendNews::kReplaced: close_stale_links(*subject); break;
  }
  settle();
}

// --- dead or silent ---

/// Only a probe can tell a busy server from a host that is gone, so a late reply is reported.
void Relay::watch_silence(Backend& backend, const Link& link) {
  const base::Instant since = link.silent_since();
  if (since == base::kNever || waits_for_client(link)) return;
  if (now_ < since + link::kLateReply) return note_deadline(since + link::kLateReply);
  if (backend.may_report_lateness(now_)) {
    note_event(backend.number(), LinkEvent::Kind::kLate, LinkLoss::kStuck);
  }
  note_deadline(now_ + link::kLateReply);
}

/// Returns true if the pool's coordinator should go on without this replica, although its
/// busy_timeout is not over.
bool Relay::skips_replica(const Link& link) {
  const base::Instant long_ago = now_ - kSilentReplica;
  if (link.silent_since() > long_ago) return false;
  const PoolPlan& plan = *pool_of(link).plan;
  const auto answering = std::ranges::count_if(plan.members, [&](cluster::BackendId id) {
    Backend& other = *backends_[id];
    return other.available() && other.main_link(link.flavor(), 0).silent_since() > long_ago;
  });
  return plan.replica_table != nullptr && answering > plan.replica_table->replicas() / 2;
}

void Relay::reconnect_now(Backend& backend) {
  backend.forgive(now_);
  if (!backend.down()) return;
  // An attempt from the time of the outage may never be answered.
  for (Link* link : open_links_of(backend)) {
    if (link->kind() == link::LinkKind::kMain && link->pendings().empty()) {
      drop_link(*link, LinkLoss::kUnwanted);
    }
  }
  note_deadline(now_);
}

/// Nobody closes the connections to a host that is gone, and the backend may never be ejected.
void Relay::abandon_links(Backend& backend) {
  const auto links = open_links_of(backend);
  const bool answers_here = std::ranges::any_of(
      links, [this](const Link* link) { return link->heard() + link::kLateReply > now_; });
  if (answers_here || backend.down()) return;
  end_waiting(backend);
  backend.set_down(now_);
  note_event(backend.number(), LinkEvent::Kind::kDown, LinkLoss::kTimedOut);
  for (Link* link : links) drop_link(*link, LinkLoss::kUnwanted);
  note_deadline(now_);
}

// --- a primary that has become a replica ---

/// Called before the reply is delivered, so that the client's next command finds a new connection.
void Relay::look_for_readonly(Link& link, std::string_view replies) {
  if (link.pendings().empty() || link.state() != LinkState::kReady) return;
  if (link.in_large_reply()) return;  // the bytes may begin in the middle of a value
  const PoolPlan& plan = *pool_of(link).plan;
  const bool is_plain =
      plan.protocol == cluster::Protocol::kRedis && !plan.follows_servers && !plan.versioned();
  if (!is_plain || !redis::has_replica_error(replies)) return;
  Backend& backend = backend_of(link);
  const auto is_stale_lent = [&] {
    return link.is_lent() && backend.renewal.is_stale(link.opening());
  };
  if (!is_stale_lent() && renew_links(backend)) {
    note_event(backend.number(), LinkEvent::Kind::kReadonly, LinkLoss::kUnwanted);
  }
  // A client that tracks keys would never give its connection back.
  if (is_stale_lent()) link.retire();
}

/// Returns false if it is too early. Commands in flight are answered on their old connections; a
/// lent connection is closed when it is given back.
bool Relay::renew_links(Backend& backend) {
  if (!backend.renewal.begin(openings_, now_)) return false;
  for (Link* link : open_links_of(backend)) {
    if (link->is_feed() || link->owner != base::SlabId{}) continue;
    if (link->pendings().empty()) {
      drop_link(*link, LinkLoss::kUnwanted);
    } else if (link->state() == LinkState::kReady) {
      backend.retire(*link);
    }
  }
  return true;
}

void Relay::close_stale_links(Backend& backend) {
  for (Link* link : open_links_of(backend)) {
    if (!backend.renewal.is_stale(link->opening())) continue;
    if (link->is_feed()) {
      drop_link(*link, LinkLoss::kClosed);  // its subscribers are told
    } else if (link->kind() == link::LinkKind::kPinned) {
      const bool ends_soon = !link->pendings().empty() && !link->pendings().back().is_blocking;
      if (!ends_soon) {
        drop_link(*link, LinkLoss::kUnwanted);
      } else if (link->state() == LinkState::kReady) {
        link->retire();
      }
    }
  }
}

}  // namespace quorate::relay
