#include "proxy/redis/links/heartbeats.h"

#include <chrono>
#include <utility>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

using link::Backend;
using link::Link;
using link::LinkKind;
using link::LinkState;

namespace {

/// The time between two checks, and between two tests after dead connections.
constexpr base::Duration kHeartbeatInterval = std::chrono::seconds(1);
/// A server that runs a script answers -BUSY only after the default busy_timeout.
constexpr base::Duration kWaitForBusyReply = std::chrono::seconds(1);

bool awaits_pong(const Link& link) { return link.times.pinged > link.times.last_received; }

}  // namespace

void Heartbeats::on_dead_connection(Backend& backend, bool is_silent) {
  bool& was_silent = suspects_[backend.number()];
  was_silent = was_silent || is_silent;
  on_time();
}

void Heartbeats::on_time() {
  const base::Instant now = relay_.turn.now();
  if (!suspects_.empty() && now >= next_test_) test_suspects();
  if (!suspects_.empty()) relay_.turn.wake_at(next_test_);
  if (now < next_check_) return relay_.turn.wake_at(next_check_);
  next_check_ = now + kHeartbeatInterval;
  // Otherwise the timer of the next request starts the checks again.
  relay_.backends.for_each([this](Backend& backend) {
    if (has_unwatched_waiters(backend)) {
      Link* main = relay_.links.for_question(backend);
      if (main != nullptr &&
          relay_.turn.now() - main->times.last_received >= kHeartbeatInterval / 2)
        ping(*main);
      relay_.turn.wake_at(next_check_);
    }
    for (Link* link : backend.links()) {
      if (check(*link)) relay_.turn.wake_at(next_check_);
    }
  });
}

void Heartbeats::test_suspects() {
  next_test_ = relay_.turn.now() + kHeartbeatInterval;
  for (const auto& [id, is_silent] : std::exchange(suspects_, {})) {
    Backend& backend = relay_.backends[id];
    if (backend.removed()) continue;
    const PoolPlan& pool = *relay_.pools[backend.pool()].plan;
    const bool is_quorum = pool.is_quorum();
    // The feeds of the other replicas must show that they have covered the gap.
    for (size_t i = 0; is_quorum && i < pool.nodes.size(); ++i)
      ping(relay_.backends[pool.nodes[i]].feed());
    if (!backend.available()) continue;
    for (Link* link : backend.links()) {
      if (link->state() != LinkState::kReady || !link->speaks_resp()) continue;
      if (commands_.move_blocked(*link, is_silent)) continue;
      // The links of the other kinds carry checks of their own.
      const bool is_main = link->kind() == LinkKind::kMain && !is_quorum;
      if (is_main || link->is_lent() || link->is_feed()) ping(*link);
    }
  }
}

bool Heartbeats::check(Link& link) {
  // ShardAcks has a PING of its own.
  if (link.state() != LinkState::kReady || link.kind() == LinkKind::kAcks) return false;
  const base::Instant now = relay_.turn.now();
  if (!awaits_pong(link)) {
    if (!listens(link)) return false;
    if (now - link.times.last_received >= kHeartbeatInterval) ping(link);
    return true;
  }
  // The requests behind the PING have their own time limit.
  const base::Duration limit = relay_.backends.of(link).limits().busy_timeout + kWaitForBusyReply;
  if (now - link.times.pinged >= limit && link.wants_reading && link.pendings().size() <= 1)
    relay_.closer.drop(link, relay::LinkLoss::kStuck);
  return true;
}

bool Heartbeats::listens(const Link& link) const {
  if (link.is_feed()) return !topics_.of_pool(relay_.backends.of(link).pool()).empty();
  const Session* owner = link.is_lent() ? relay_.clients.find_live(link.owner) : nullptr;
  return owner != nullptr &&
         (link.framer.expects_lines() ||
          (owner->tracking != nullptr && owner->tracking->find(link) != nullptr));
}

bool Heartbeats::has_unwatched_waiters(Backend& backend) const {
  if (!relay_.backends.is_observer() || !backend.available()) return false;
  const bool has_sleepers = relay_.pools[backend.pool()].counters.blocked != 0;
  bool waits = false;
  backend.for_each_link([&](const Link& link) {
    waits = waits || (link.state() == LinkState::kReady &&
                      (link.is_blocked() || (has_sleepers && link.kind() == LinkKind::kWaits)));
  });
  return waits;
}

void Heartbeats::ping(Link& link) {
  if (link.state() != LinkState::kReady || awaits_pong(link) || !link.pendings().empty() ||
      !link.wants_reading || link.times.last_received == relay_.turn.now()) {
    return;
  }
  if (commands_.send(link, wire::encode_command({wire::own_spelling("PING")})))
    link.times.pinged = relay_.turn.now();
}

}  // namespace quorate::redis
