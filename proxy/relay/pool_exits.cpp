#include "proxy/relay/pool_exits.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::relay {

namespace {

constexpr base::Duration kExitCheckPause = std::chrono::milliseconds(20);

/// Returns true if the session's current command or transaction runs in the pool.
bool is_visitor_of(const Session& session, cluster::PoolId pool) {
  return session.pool == pool ||
         (session.transaction != nullptr && session.transaction->pool == pool);
}

}  // namespace

void PoolExits::adopt(const PoolPlan& pool) {
  if (pool.presence == Presence::kServed) {
    exits_.erase(pool.id);
    return;
  }
  Exit& exit = exits_[pool.id];
  if (exit.number == pool.exit) return;
  exit = {.number = pool.exit, .deadline = core_.turn.now() + pool.exit_timeout};
  core_.clients.for_each([&](Session& session) {
    if (session.listener_pool != pool.id || session.input_ended) return;
    disconnects_.end_input(session);
    if (session.wait == Wait::kBlocked) core_.dialects.of(session).unblock_for_shutdown(session);
  });
  core_.pauses.end(pool.id);
  next_check_ = core_.turn.now();
  core_.turn.wake_at(next_check_);
}

void PoolExits::forget(cluster::PoolId pool) {
  exits_.erase(pool);
  std::vector<link::Link*> links;
  core_.backends.for_each([&](link::Backend& backend) {
    if (backend.pool() != pool) return;
    core_.primaries.forget(backend);
    core_.closer.refuse_waiters(backend);
    backend.for_each_link([&links](link::Link& link) { links.push_back(&link); });
  });
  for (link::Link* link : links) core_.closer.give_up(*link);
  core_.pauses.end(pool);
  core_.pools.forget(pool);
  core_.facts.slow_log.forget(pool);
  forgotten_.push_back(pool);
  core_.turn.wake_at(core_.turn.now());
}

void PoolExits::free_links() {
  for (const cluster::PoolId pool : std::exchange(forgotten_, {})) core_.backends.clear_pool(pool);
}

void PoolExits::on_time() {
  free_links();
  if (next_check_ <= core_.turn.now()) {
    next_check_ = base::kNever;
    for (auto& [id, exit] : exits_) {
      if (exit.is_finished) continue;
      const PoolPlan& pool = *core_.pools[id].plan;
      exit.is_finished = is_done(pool, exit.deadline <= core_.turn.now());
      if (!exit.is_finished) {
        next_check_ = core_.turn.now() + kExitCheckPause;
      } else if (pool.presence == Presence::kLeaving) {
        finished_.push_back({id, exit.number});
      }
    }
  }
  core_.turn.wake_at(next_check_);
}

std::vector<FinishedExit> PoolExits::take_finished() { return std::exchange(finished_, {}); }

bool PoolExits::is_done(const PoolPlan& pool, bool is_late) {
  const bool goes = pool.presence == Presence::kLeaving;
  bool has_clients = false;
  core_.clients.for_each([&](Session& session) {
    if (session.listener_pool != pool.id && !(goes && is_visitor_of(session, pool.id))) return;
    has_clients = true;
    if (is_late && !session.dead) core_.clients.kill(session);
  });
  if (has_clients || !goes) return !has_clients;
  return (is_late || !has_requests(pool.id)) && !is_named_by_rule(pool.id) &&
         !core_.receivers.any_needs(pool.id);
}

bool PoolExits::has_requests(cluster::PoolId pool) const {
  bool has_any = false;
  core_.backends.for_each([&](link::Backend& backend) {
    if (backend.pool() != pool) return;
    has_any = has_any || backend.counters.waiting_replies != 0 || !backend.waiters.deferred.empty();
    backend.for_each_link([&](link::Link& link) { has_any = has_any || !link.pendings().empty(); });
  });
  return has_any;
}

bool PoolExits::is_named_by_rule(cluster::PoolId pool) const {
  return std::ranges::any_of(exits_, [&](const auto& other) {
    const auto& rules = core_.pools[other.first].plan->prefixes;
    return other.first != pool && !other.second.is_finished &&
           std::ranges::contains(rules, pool, &PrefixPlan::target_pool);
  });
}

}  // namespace quorate::relay
