#include "proxy/control/shards/cache_succession.h"

#include <algorithm>

#include "proxy/memcached/shards/mutation.h"

namespace quorate::control {

using cluster::Backend;
using cluster::BackendSerial;
using cluster::BackendState;
using cluster::Follower;
using cluster::FollowerStage;
using cluster::Shard;

namespace {

constexpr base::Duration kBetweenOrders = std::chrono::milliseconds(200);
/// A change that does not show in the map within this time is decided anew.
constexpr base::Duration kTimeToCommit = std::chrono::seconds(1);
/// A proxy that does not know a view after this time has lost touch with the group.
constexpr base::Duration kTimeToLearn = std::chrono::seconds(2);
/// Copies that began before the fence have ended or were deleted after this time. A primary that
/// still serves can wait for that.
constexpr base::Duration kTimeForCopies = std::chrono::milliseconds(500);
/// A proxy that has reported a follower this lately may still not reach it.
constexpr base::Duration kTimeOfDoubt = std::chrono::seconds(3);

bool has_passed(base::Instant since, base::Duration time, base::Instant now) {
  return since != base::kNever && now >= since + time;
}

/// Returns true if `event` has happened, and not before `time`.
bool happened_since(base::Instant event, base::Instant time) {
  return event != base::kNever && event >= time;
}

bool counts_in(const Shard& shard, BackendSerial server) {
  const Follower* follower = shard.find_follower(server);
  return follower != nullptr && follower->stage == FollowerStage::kCounts;
}

Shard with_new_reign(Shard shard, cluster::ShardServer primary) {
  shard.primary = std::move(primary);
  shard.since = ++shard.view;
  return shard;
}

}  // namespace

CacheSuccession::Output CacheSuccession::step(const cluster::ClusterMap& map, base::Instant now) {
  Output output;
  has_vacancy_ = false;
  std::erase_if(servers_, [&](const auto& entry) {
    const auto backend = map.backends.find(entry.first);
    return !entry.second.order &&
           (backend == map.backends.end() ||
            !cluster::has_followers(map.pools.at(backend->second.pool).rules.consistency));
  });
  std::erase_if(watches_, [&](const auto& entry) {
    const auto pool = map.pools.find(entry.first.first);
    return pool == map.pools.end() || pool->second.find_shard(entry.first.second) == nullptr;
  });
  for (const auto& [serial, pool] : map.pools) {
    if (pool.rules.protocol != cluster::Protocol::kMemcached) continue;
    for (const Shard& shard : pool.shards) {
      Watch& watch = watches_[{serial, shard.name}];
      if (watch.proposed_index == shard.index && now < watch.proposed_at + kTimeToCommit) continue;
      std::optional<Shard> next;
      if (cluster::has_followers(pool.rules.consistency)) {
        Scene scene{map, shard, cluster::servers_of(map, pool, shard), watch, now};
        observe(scene);
        next = decide(scene);
        for (const Backend* backend : scene.servers) {
          if (!next) give_order(scene, *backend, output);
        }
      } else if (!shard.followers.empty()) {
        next = shard;
        next->followers.clear();
      }
      if (!next) continue;
      watch.proposed_index = shard.index;
      watch.proposed_at = now;
      output.changes.push_back({serial, std::move(*next)});
    }
  }
  return output;
}

void CacheSuccession::on_sight(BackendSerial serial, const CacheSight& sight, base::Instant now) {
  Server& server = servers_[serial];
  const std::optional<CacheOrder> order = std::exchange(server.order, std::nullopt);
  if (!order) return;
  server.failure = sight.failure;
  server.foreign = sight.foreign;
  if (order->flushes) server.flush_failure = sight.failure;
  if (!sight.failure.empty() || sight.run_id != server.run_id) {
    server.answers_since = server.flushed_at = server.fenced_at = base::kNever;
    server.shown_view = 0;
  }
  if (!sight.failure.empty()) return;
  server.run_id = sight.run_id;
  server.answers_since = std::min(server.answers_since, now);
  if (order->flushes) server.flushed_at = server.ordered_at;
  if (order->licence == 0) server.fenced_at = std::min(server.fenced_at, now);
  server.shown_view = order->view;
  const auto before = std::exchange(server.reports, {});
  for (size_t i = 0; i < order->reports.size(); ++i) {
    const BackendSerial subject = order->reports[i];
    if (sight.reports[i].empty()) continue;
    server.reports[subject] = sight.reports[i];
    if (before.contains(subject) && before.at(subject) == sight.reports[i]) continue;
    for (const BackendSerial follower : order->reports) {
      if (follower == BackendSerial{} || (subject != BackendSerial{} && subject != follower))
        continue;
      // Only a flush that is ordered later than this moment is sure to come after the write.
      servers_[follower].reported_at = now + base::Duration(1);
    }
  }
}

failover::ServerReport CacheSuccession::report_of(BackendSerial server) const {
  const auto found = servers_.find(server);
  if (found == servers_.end()) return {};
  const Server& known = found->second;
  return {.obstacle = known.failure.empty() ? known.flush_failure : known.failure,
          .foreign = known.foreign};
}

// --- what is the case ---

void CacheSuccession::observe(Scene& scene) {
  const Shard& shard = scene.shard;
  Watch& watch = scene.watch;
  if (watch.view != shard.view) {
    watch.view = shard.view;
    watch.view_since = scene.now;
    watch.vacant_since = base::kNever;
  }
  if (scene.now >= watch.view_since + kTimeToLearn) watch.old_view = watch.view;
  for (const Backend* backend : scene.servers) {
    const bool joins =
        shard.find_follower(backend->serial) != nullptr && !counts_in(shard, backend->serial);
    base::Instant& since = servers_[backend->serial].joins_since;
    since = joins ? std::min(since, scene.now) : base::kNever;
  }
  const bool should_go =
      scene.state_of(shard.primary.backend) != BackendState::kUp || is_replaced(shard.primary);
  const bool is_vacant = should_go || shard.primary.run_id.empty();
  watch.vacant_since = is_vacant ? std::min(watch.vacant_since, scene.now) : base::kNever;
  if (should_go) scene.heir = choose_heir(scene);
  has_vacancy_ = has_vacancy_ || scene.heir != nullptr;
}

bool CacheSuccession::is_replaced(const cluster::ShardServer& server) {
  if (servers_[server.backend].foreign.origin) return true;
  const std::string& seen = servers_[server.backend].run_id;
  return !seen.empty() && !server.run_id.empty() && seen != server.run_id &&
         !mutated(memcached::Mutation::kIgnoreRestart);
}

const Backend* CacheSuccession::choose_heir(const Scene& scene) {
  const Backend* cold = nullptr;
  for (const Backend* backend : scene.servers) {
    if (backend->serial == scene.shard.primary.backend || backend->state != BackendState::kUp ||
        !servers_[backend->serial].failure.empty()) {
      continue;
    }
    if (counts_in(scene.shard, backend->serial)) {
      if (!is_replaced(scene.shard.find_follower(backend->serial)->server)) return backend;
    } else if (cold == nullptr) {
      cold = backend;
    }
  }
  // An empty cache is better than none, but worse than a primary that still serves.
  return scene.state_of(scene.shard.primary.backend) == BackendState::kEjected ? cold : nullptr;
}

base::Instant CacheSuccession::ripe_at(const Scene& scene, BackendSerial follower) {
  const Server& server = servers_[follower];
  const base::Instant since = std::max(server.joins_since, server.answers_since);
  // From here on, a proxy that does not know the follower finds that out at the primary.
  const bool is_announced = servers_[scene.shard.primary.backend].shown_view == scene.shard.view;
  return since != base::kNever && is_announced ? since + kJoinTime : base::kNever;
}

bool CacheSuccession::needs_flush(const Scene& scene, BackendSerial serial) {
  const Server& server = servers_[serial];
  const auto lacks_flush_since = [&](base::Instant time) {
    return !happened_since(server.flushed_at, time);
  };
  const base::Instant vacant_since = scene.watch.vacant_since;
  if (serial == scene.shard.primary.backend) {
    // An operator has given the lead to a server that did not follow. A first primary keeps its
    // data.
    return scene.shard.primary.run_id.empty() && scene.shard.is_open() &&
           lacks_flush_since(vacant_since);
  }
  if (server.reported_at != base::kNever && lacks_flush_since(server.reported_at)) return true;
  if (scene.heir != nullptr) {
    const bool is_doubted = happened_since(server.reported_at, vacant_since - kTimeOfDoubt);
    const bool is_cold = serial == scene.heir->serial && !counts_in(scene.shard, serial) &&
                         !mutated(memcached::Mutation::kLeadWithoutFlush);
    return (is_doubted || is_cold) && lacks_flush_since(vacant_since);
  }
  const base::Instant ripe = ripe_at(scene, serial);
  return scene.now >= ripe && lacks_flush_since(ripe) &&
         !mutated(memcached::Mutation::kJoinWithoutFlush);
}

// --- changes ---

std::optional<Shard> CacheSuccession::decide(const Scene& scene) {
  if (scene.heir != nullptr) return lead(scene);
  if (scene.shard.primary.run_id.empty() || is_replaced(scene.shard.primary)) return open(scene);
  Shard next = tend_followers(scene);
  if (next == scene.shard) return std::nullopt;
  return next;
}

std::optional<Shard> CacheSuccession::open(const Scene& scene) {
  const BackendSerial serial = scene.shard.primary.backend;
  const Server& primary = servers_[serial];
  if (primary.answers_since == base::kNever || needs_flush(scene, serial)) return std::nullopt;
  Shard next = with_new_reign(scene.shard, {serial, primary.run_id});
  next.followers.clear();
  return next;
}

std::optional<Shard> CacheSuccession::lead(const Scene& scene) {
  const Shard& shard = scene.shard;
  const BackendSerial heir = scene.heir->serial;
  const BackendSerial former = shard.primary.backend;
  const bool still_serves = scene.state_of(former) != BackendState::kEjected;
  const bool can_wait = still_serves && !is_replaced(shard.primary);
  const auto is_ready = [&](BackendSerial serial) {
    const Server& server = servers_[serial];
    if (server.answers_since == base::kNever || needs_flush(scene, serial)) return false;
    return has_passed(server.fenced_at, can_wait ? kTimeForCopies : base::Duration(), scene.now) ||
           mutated(memcached::Mutation::kLeadWithoutFence);
  };
  if (!is_ready(heir)) return std::nullopt;
  Shard next = with_new_reign(shard, {heir, servers_[heir].run_id});
  // A silent follower must not delay the shard, so one that is not ready soon joins anew.
  bool drops_one = false;
  std::erase_if(next.followers, [&](const Follower& follower) {
    const BackendSerial serial = follower.server.backend;
    if (serial == heir || scene.state_of(serial) != BackendState::kUp) return true;
    if (is_replaced(follower.server)) return true;
    drops_one = drops_one || !is_ready(serial);
    return !is_ready(serial);
  });
  const base::Duration wait = kBetweenOrders + (can_wait ? kTimeForCopies : base::Duration());
  if (drops_one && !has_passed(scene.watch.vacant_since, wait, scene.now)) return std::nullopt;
  // Proxies learn the change at different times, and the late ones still read the former primary.
  if (still_serves && !servers_[former].run_id.empty()) {
    next.followers.push_back({{former, servers_[former].run_id}});
  }
  return next;
}

Shard CacheSuccession::tend_followers(const Scene& scene) {
  Shard next = scene.shard;
  std::erase_if(next.followers, [&](const Follower& follower) {
    const BackendSerial serial = follower.server.backend;
    const bool has_just_led = scene.state_of(serial) == BackendState::kDraining &&
                              follower.stage == FollowerStage::kJoining &&
                              !has_passed(servers_[serial].joins_since, kTimeForCopies, scene.now);
    return (scene.state_of(serial) != BackendState::kUp && !has_just_led) ||
           is_replaced(follower.server);
  });
  for (Follower& follower : next.followers) {
    const BackendSerial serial = follower.server.backend;
    if (scene.now >= ripe_at(scene, serial) && !needs_flush(scene, serial)) {
      follower.stage = FollowerStage::kCounts;
    }
  }
  for (const Backend* backend : scene.servers) {
    const Server& server = servers_[backend->serial];
    if (backend->serial == next.primary.backend || backend->state != BackendState::kUp ||
        scene.shard.find_follower(backend->serial) != nullptr ||
        server.answers_since == base::kNever) {
      continue;
    }
    next.followers.push_back({{backend->serial, server.run_id}});
    next.view = scene.shard.view + 1;
  }
  return next;
}

// --- orders ---

void CacheSuccession::give_order(const Scene& scene, const Backend& backend, Output& output) {
  const Shard& shard = scene.shard;
  Server& server = servers_[backend.serial];
  if (backend.state == BackendState::kEjected) server.answers_since = base::kNever;
  if (server.order || backend.state == BackendState::kEjected) return;
  CacheOrder order{.server = backend.serial, .flushes = needs_flush(scene, backend.serial)};
  if (scene.heir == nullptr && counts_in(shard, backend.serial)) order.licence = shard.since;
  if (backend.serial == shard.primary.backend) {
    order.view = scene.watch.old_view;
    order.reports.emplace_back();
    for (const Follower& follower : shard.followers) {
      order.reports.push_back(follower.server.backend);
    }
  }
  const bool has_licence = server.fenced_at == base::kNever;
  const bool is_urgent = order.flushes || has_licence != (order.licence != 0);
  const bool is_due =
      server.ordered_at == base::kNever || scene.now >= server.ordered_at + kBetweenOrders;
  if (!is_due && !(is_urgent && server.failure.empty())) return;
  if (order.licence != 0) server.fenced_at = base::kNever;
  server.ordered_at = scene.now;
  output.orders.push_back(server.order.emplace(std::move(order)));
}

}  // namespace quorate::control
