#include "proxy/redis/links/reauthenticator.h"

#include <chrono>
#include <string>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"

namespace quorate::redis {

using link::Backend;
using link::Link;
using link::LinkKind;
using link::LinkState;

namespace {

constexpr base::Duration kLookAtOldLogins = std::chrono::milliseconds(100);

std::string auth_request(const relay::BackendPlan& server) {
  // A new connection without a password belongs to the default user.
  if (server.password.empty()) return wire::encode_command({"AUTH", "default", ""});
  if (server.user.empty()) return wire::encode_command({"AUTH", server.password});
  return wire::encode_command({"AUTH", server.user, server.password});
}

}  // namespace

void Reauthenticator::on_new_login(Backend& backend, bool were_plain) {
  const uint64_t last_old = backend.reconnects.last_stale();
  if (were_plain) last_plain_[backend.number()] = last_old;
  Change& change = changes_[backend.number()] = {.last_old = last_old, .left = {}};
  backend.for_each_link([&](const Link& link) {
    if (link.speaks_resp() && link.kind() != LinkKind::kMain && link.takes_requests() &&
        link.opening() <= last_old) {
      change.left.insert(link.opening());
    }
  });
  relay_.turn.wake_at(relay_.turn.now());
}

void Reauthenticator::on_backend_ready(Backend& backend, const Link& link) {
  const auto found = changes_.find(backend.number());
  if (found == changes_.end()) return;
  Change& change = found->second;
  if (link.opening() <= change.last_old || std::exchange(change.is_accepted, true)) return;
  change.due = relay_.turn.now();
  relay_.turn.wake_at(change.due);
}

void Reauthenticator::on_time() {
  for (auto entry = changes_.begin(); entry != changes_.end();) {
    auto& [id, change] = *entry;
    Backend& backend = relay_.backends[id];
    if (!backend.removed() && relay_.turn.now() >= change.due) advance(backend, change);
    if (backend.removed() || change.left.empty()) {
      entry = changes_.erase(entry);
    } else {
      relay_.turn.wake_at(change.due);
      ++entry;
    }
  }
}

void Reauthenticator::advance(Backend& backend, Change& change) {
  change.due = relay_.turn.now() + kLookAtOldLogins;
  const bool is_untrusted =
      !change.is_accepted && base::tells_of(backend.last_refusal, base::ErrorKind::kTlsCertificate);
  const std::set<uint64_t> old = std::exchange(change.left, {});
  for (Link* link : backend.links()) {
    // A retiring link closes by itself.
    if (!link->takes_requests() || !old.contains(link->opening())) continue;
    if (is_untrusted) {
      relay_.closer.drop(*link, relay::LinkLoss::kClosed);
    } else if (!change.is_accepted || !renew(backend, *link)) {
      change.left.insert(link->opening());
    }
  }
  // No client may need a new connection. A backend that is down gets one anyway.
  if (!change.is_accepted && !change.left.empty() && backend.available() &&
      relay_.turn.now() >= backend.next_attempt()) {
    relay_.backends.reconnect(backend);
  }
}

bool Reauthenticator::renew(Backend& backend, Link& link) {
  if (link.state() != LinkState::kReady) return false;
  if (link.kind() == LinkKind::kAcks || link.is_for_busy_server()) {
    // The next round or request opens the link again. But a settlement needs this very connection.
    const Backend& primary = relay_.primaries.primary_of(backend);
    if (!link.pendings().empty() || link.kind() == LinkKind::kLingering ||
        primary.has_requests_in_doubt || !primary.available()) {
      return false;
    }
    relay_.closer.give_up(link);
    return true;
  }
  if (commands_.move_blocked(link, false)) return true;
  // A password that the file protects with TLS is never sent in plain text.
  const auto plain = last_plain_.find(backend.number());
  if (plain != last_plain_.end() && link.opening() <= plain->second) return true;
  return commands_.send(link, auth_request(relay_.backends.plan_of(backend.number())));
}

}  // namespace quorate::redis
