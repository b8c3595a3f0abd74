#include "proxy/relay/backends/user_links.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "consensus/base/pacing.h"
#include "consensus/ring/hash.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::UserId;

namespace {

/// An active user stays connected for at least this long, and gives way only to a user that has
/// waited for as long. That bounds the rate of new connections.
constexpr base::Duration kUserTimeSlice = std::chrono::milliseconds(100);
constexpr base::Duration kUserQueueInterval = std::chrono::milliseconds(1);

constexpr std::string_view kDefaultUser = "default";

/// The operator chooses the names, so no client can look for a collision.
UserId user_id_of(cluster::PoolId pool, std::string_view name) {
  return ring::seeded_hash_of(pool, name) | 1;
}

/// Returns the users that can log in at the pool.
link::Audience audience_of(const PoolPlan& pool) {
  link::Audience audience;
  const auto add = [&](std::string_view name) {
    if (audience.users++ == 0) audience.first = user_id_of(pool.id, name);
  };
  if (pool.users == nullptr ||
      (pool.protocol == cluster::Protocol::kRedis && pool.users->find(kDefaultUser) == nullptr)) {
    add(kDefaultUser);
  }
  if (pool.users == nullptr) return audience;
  for (const wire::AclUser& user : pool.users->users) {
    if (user.enabled) add(user.name);
  }
  return audience;
}

/// Returns the users of each pool, with those that prefix rules bring from other pools.
std::vector<link::Audience> audiences_of(const ServingPlan& plan) {
  std::vector<link::Audience> own(plan.pools.size());
  for (const auto& pool : plan.pools) {
    if (pool != nullptr) own[pool->id] = audience_of(*pool);
  }
  std::vector<link::Audience> all = own;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    std::set<cluster::PoolId> targets{pool->id};
    for (const PrefixPlan& rule : pool->prefixes) {
      const auto& target = plan.pools[rule.target_pool];
      if (target == nullptr || !targets.insert(target->id).second) continue;
      const bool has_same_login =
          pool->users == nullptr && target->users == nullptr && pool->password == target->password;
      if (!has_same_login) all[target->id].users += own[pool->id].users;
    }
  }
  return all;
}

}  // namespace

UserId user_of(const Session& session, const Backend& backend) {
  if (!backend.separates_users()) return link::kNoUser;
  return user_id_of(session.listener_pool, session.user_name());
}

std::vector<Backend*> UserLinks::adopt() {
  const ServingPlan& plan = pools_.plan();
  const std::vector<link::Audience> audiences = audiences_of(plan);
  std::vector<Backend*> stale;
  std::set<cluster::PoolId> changed;
  backends_.for_each([&](Backend& backend) {
    if (backend.removed() || plan.pools[backend.pool()]->is_quorum()) return;
    const link::Audience before = backend.audience();
    const link::Audience& now = audiences[backend.pool()];
    if (before.users == 1 && now != before) stale.push_back(&backend);
    if (before.users != 0 && (before.users > 1) != (now.users > 1)) changed.insert(backend.pool());
    backend.set_audience(now);
  });
  // A session's next commands take another link, and must not overtake those in flight.
  for (const cluster::PoolId pool : changed) clients_.on_keys_moved(pool);
  if (!users_.empty()) check_at(turn_.now());  // the bound may have changed
  return stale;
}

size_t UserLinks::max_connected(cluster::PoolId pool) const {
  const link::PoolLimits& limits = pools_[pool].plan->limits;
  return std::max(limits.user_connections / limits.connections, 1u);
}

bool UserLinks::connect(const Session& session, UserId user) {
  const base::Instant now = turn_.now();
  Users& users = users_[session.listener_pool];
  const auto known = users.connected.find(user);
  if (known != users.connected.end() && !known->second.is_draining) [[likely]] {
    known->second.last_used = now;
    return true;
  }
  if (known == users.connected.end() && users.queue.empty() &&
      users.connected.size() < max_connected(session.listener_pool)) {
    users.connected.emplace(user, Connected{.since = now, .last_used = now});
    check_at(now + kUserLinkIdleTimeout);
    return true;
  }
  if (users.waiting.try_emplace(user, Waiting{.since = now}).second) {
    users.queue.push_back(user);
    ++pools_[session.listener_pool].counters.user_connection_waits;
    check_at(std::max(now, last_check_ + kUserQueueInterval));
  }
  return false;
}

bool UserLinks::must_wait(const Session& session, const Backend& backend) {
  if (admits(session, backend)) return false;
  auto& sessions = users_[session.listener_pool].waiting.at(user_of(session, backend)).sessions;
  if (sessions.empty() || sessions.back() != session.id) sessions.push_back(session.id);
  return true;
}

void UserLinks::check_at(base::Instant time) {
  next_check_ = std::min(next_check_, time);
  turn_.wake_at(next_check_);
}

void UserLinks::on_time(const std::function<void(Link&)>& close) {
  if (turn_.now() < next_check_) return turn_.wake_at(next_check_);
  last_check_ = turn_.now();
  next_check_ = base::kNever;

  std::vector<Link*> links;
  UserSet busy;
  backends_.for_each([&](Backend& backend) {
    backend.for_each_link([&](Link& link) {
      if (link.user == link::kNoUser || link.is_lent()) return;
      links.push_back(&link);
      if (!link.pendings().empty()) busy.insert(link.user);
    });
  });
  UserSet gone;
  for (auto& [pool, users] : users_) make_room(users, max_connected(pool), busy, gone);
  for (Link* link : links) {
    if (gone.contains(link->user)) close(*link);
  }
  for (auto& [pool, users] : users_) {
    serve_queue(users, max_connected(pool));
    if (!users.queue.empty() || users.connected.size() > max_connected(pool))
      check_at(turn_.now() + kUserQueueInterval + base::pause_after_pass(links.size()));
    for (const auto& [user, state] : users.connected)
      check_at(state.last_used + kUserLinkIdleTimeout);
  }
  std::erase_if(users_, [](const auto& entry) { return entry.second.connected.empty(); });
}

void UserLinks::make_room(Users& users, size_t max, const UserSet& busy, UserSet& gone) {
  const base::Instant now = turn_.now();
  // The users that lack a place, and those of them that have waited for a whole time slice.
  auto lacking = static_cast<int64_t>(users.connected.size()) - static_cast<int64_t>(max);
  int64_t overdue = lacking;
  for (const auto& [user, waiting] : users.waiting) {
    if (users.connected.contains(user)) continue;
    ++lacking;
    if (waiting.since + kUserTimeSlice <= now) ++overdue;
  }
  std::vector<std::tuple<bool, base::Instant, UserId>> by_activity;
  for (const auto& [user, state] : users.connected)
    by_activity.emplace_back(busy.contains(user), state.last_used, user);
  std::ranges::sort(by_activity);

  for (const auto& [is_busy, last_used, user] : by_activity) {
    Connected& state = users.connected.at(user);
    const bool is_idle =
        !is_busy && last_used + (lacking > 0 ? kUserTimeSlice : kUserLinkIdleTimeout) <= now;
    state.is_draining = is_idle || (overdue > 0 && state.since + kUserTimeSlice <= now);
    if (!state.is_draining) {
      if (is_busy && last_used + kUserLinkIdleTimeout <= now) state.last_used = now;
      continue;
    }
    --lacking;
    --overdue;
    if (is_busy) continue;
    gone.insert(user);
    users.connected.erase(user);
  }
}

void UserLinks::serve_queue(Users& users, size_t max) {
  const base::Instant now = turn_.now();
  std::erase_if(users.queue, [&](UserId user) {
    if (users.connected.size() < max)
      users.connected.try_emplace(user, Connected{.since = now, .last_used = now});
    const auto connected = users.connected.find(user);
    if (connected == users.connected.end() || connected->second.is_draining) return false;
    const auto waiting = users.waiting.extract(user);
    for (const base::SlabId id : waiting.mapped().sessions) {
      clients_.on_room(id);
      Session* session = clients_.find_live(id);
      if (session != nullptr && session->postponed != nullptr) clients_.schedule(*session);
    }
    return true;
  });
}

}  // namespace quorate::relay
