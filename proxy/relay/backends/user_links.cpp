#include "proxy/relay/backends/user_links.h"

#include <algorithm>
#include <string_view>
#include <tuple>

#include "consensus/base/pacing.h"
#include "consensus/ring/hash.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::UserId;

namespace {

/// An active user stays admitted for at least this long, and gives way only to a user that has
/// waited for as long. That bounds the rate of new connections.
constexpr base::Duration kUserTimeSlice = std::chrono::milliseconds(100);
constexpr base::Duration kUserQueueInterval = std::chrono::milliseconds(1);

constexpr std::string_view kDefaultUser = "default";

/// The operator chooses the names, so no client can look for a collision. Each id is odd.
UserId user_id_of(cluster::PoolId pool, std::string_view name) {
  return ring::seeded_hash_of(pool, name) | 1;
}

bool is_open_for_user(const Link& link) {
  return link.user != link::kNoUser && !link.is_lent() && link.state() != link::LinkState::kClosed;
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

// --- commands ---

size_t UserLinks::max_admitted(cluster::PoolId pool) const {
  const link::PoolLimits& limits = pools_[pool].plan->limits;
  return std::max(limits.user_connections / limits.connections, 1u);
}

bool UserLinks::is_admitted(UserId user) const {
  return std::ranges::any_of(
      users_, [user](const auto& one) { return one.second.admitted.contains(user); });
}

bool UserLinks::admit_user(const Session& session, UserId user) {
  const base::Instant now = turn_.now();
  Users& users = users_[session.listener_pool];
  if (const auto known = users.admitted.find(user); known != users.admitted.end()) [[likely]] {
    known->second.last_used = now;
    return true;
  }
  if (users.queue.empty() && users.admitted.size() < max_admitted(session.listener_pool)) {
    users.admitted.emplace(user, Admitted{.since = now, .last_used = now});
    check_at(now + kUserLinkIdleTimeout);
    return true;
  }
  if (users.queued.insert(user).second) {
    users.queue.push_back({user, now});
    ++pools_[session.listener_pool].counters.user_connection_waits;
    check_at(last_check_ + kUserQueueInterval);
  }
  return false;
}

bool UserLinks::has_place(const Link& link) const {
  if (link.state() != link::LinkState::kClosed) [[likely]]
    return true;
  Backend& backend = backends_.of(link);
  uint32_t open = 0;
  bool will_close = false;
  backend.for_each_link([&](const Link& other) {
    if (!is_open_for_user(other) || other.flavor() != link.flavor()) return;
    ++open;
    will_close = will_close || !is_admitted(other.user);
  });
  return open < backend.limits().user_connections || !will_close;
}

Pick UserLinks::admit(const Session& session, const Link& link) {
  if (admits(session, link)) [[likely]]
    return Pick::kLink;
  WaitingSession& waiting = sessions_[session.id.place];
  if (waiting.id != session.id || waiting.slot != session.slots.next()) {
    waiting = {session.id, session.slots.next(), link.user,
               turn_.now() + backends_.of(link).limits().wait_limit()};
  }
  if (waiting.deadline <= turn_.now()) return Pick::kUnavailable;
  waiting.is_resumed = false;
  check_at(last_check_ + kUserQueueInterval);
  return Pick::kWait;
}

// --- the timer ---

void UserLinks::check_at(base::Instant time) {
  next_check_ = std::min(next_check_, std::max(time, turn_.now()));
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
      if (!is_open_for_user(link)) return;
      links.push_back(&link);
      if (!link.pendings().empty()) busy.insert(link.user);
    });
  });
  bool has_new_room = links.size() != open_links_;
  bool has_work = false;
  for (auto& [pool, users] : users_) {
    const size_t max = max_admitted(pool);
    make_room(users, max, busy);
    has_new_room = serve_queue(users, max) || has_new_room;
    has_work = has_work || !users.queue.empty() || users.admitted.size() > max;
    for (const auto& [user, state] : users.admitted)
      check_at(state.last_used + kUserLinkIdleTimeout);
  }
  std::erase_if(users_, [](const auto& entry) { return entry.second.admitted.empty(); });

  open_links_ = links.size();
  for (Link* link : links) {
    if (is_admitted(link->user)) continue;
    if (finish(*link)) {
      close(*link);
      --open_links_;
      has_new_room = true;
    } else {
      has_work = true;
    }
  }
  resume_sessions(has_new_room);
  if (has_work || !sessions_.empty())
    check_at(turn_.now() + kUserQueueInterval + base::pause_after_pass(links.size()));
}

void UserLinks::make_room(Users& users, size_t max, const UserSet& busy) {
  const base::Instant now = turn_.now();
  std::vector<std::tuple<bool, base::Instant, UserId>> by_activity;
  for (auto& [user, state] : users.admitted) {
    if (busy.contains(user)) state.last_used = now;
    by_activity.emplace_back(busy.contains(user), state.last_used, user);
  }
  std::ranges::sort(by_activity);
  const auto overdue = static_cast<size_t>(std::ranges::count_if(
      users.queue, [now](const Queued& one) { return one.since + kUserTimeSlice <= now; }));

  for (const auto& [is_busy, last_used, user] : by_activity) {
    const bool is_full = users.admitted.size() + users.queue.size() > max;
    const bool is_idle = last_used + (is_full ? kUserTimeSlice : kUserLinkIdleTimeout) <= now;
    const bool has_had_its_turn = users.admitted.size() + overdue > max &&
                                  users.admitted.at(user).since + kUserTimeSlice <= now;
    if (is_idle || has_had_its_turn) users.admitted.erase(user);
  }
}

bool UserLinks::serve_queue(Users& users, size_t max) {
  const size_t before = users.queue.size();
  for (; !users.queue.empty() && users.admitted.size() < max; users.queue.pop_front()) {
    const UserId user = users.queue.front().user;
    users.queued.erase(user);
    users.admitted.emplace(user, Admitted{.since = turn_.now(), .last_used = turn_.now()});
  }
  return users.queue.size() != before;
}

bool UserLinks::finish(Link& link) {
  if (link.state() == link::LinkState::kReady) sync_markers_.add(link, link::SyncPurpose::kCheck);
  // A sync marker has no timeout of its own.
  const bool is_silent =
      link.times.last_received + backends_.of(link).limits().busy_timeout <= turn_.now();
  return link.pendings().empty() && (link.sync.in_flight.empty() || is_silent);
}

void UserLinks::resume_sessions(bool has_new_room) {
  // A session that still has to wait has asked again since it was resumed.
  std::erase_if(sessions_, [](const auto& entry) { return entry.second.is_resumed; });
  for (auto& entry : sessions_) {
    WaitingSession& waiting = entry.second;
    // A user that has lost its turn while it waited for a place must join the queue again.
    const bool is_queued = std::ranges::any_of(
        users_, [&](const auto& one) { return one.second.queued.contains(waiting.user); });
    waiting.is_resumed = waiting.deadline <= turn_.now() ||
                         (!is_queued && (has_new_room || !is_admitted(waiting.user)));
    Session* session = waiting.is_resumed ? clients_.find_live(waiting.id) : nullptr;
    if (session == nullptr) continue;
    clients_.on_room(waiting.id);
    if (session->postponed != nullptr) clients_.schedule(*session);
  }
}

}  // namespace quorate::relay
