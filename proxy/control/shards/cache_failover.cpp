#include "proxy/control/shards/cache_failover.h"

#include <algorithm>

#include "proxy/control/memcached_waits.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::control {

using cluster::Backend;
using cluster::BackendSerial;
using cluster::BackendState;
using cluster::ReplicaStage;
using cluster::Shard;
using cluster::ShardReplica;

namespace {

constexpr base::Duration kBetweenOrders = std::chrono::milliseconds(200);
/// A change that does not show in the map within this time is decided anew.
constexpr base::Duration kTimeToCommit = std::chrono::seconds(1);
/// A proxy that does not know a view after this time has no leader.
constexpr base::Duration kTimeToLearn = std::chrono::seconds(2);
/// A proxy that has reported a replica this lately may still not reach it.
constexpr base::Duration kTimeOfDoubt = std::chrono::seconds(3);

bool has_passed(base::Instant since, base::Duration time, base::Instant now) {
  return since != base::kNever && now >= since + time;
}

/// Returns true if `event` has happened, and not before `time`.
bool happened_since(base::Instant event, base::Instant time) {
  return event != base::kNever && event >= time;
}

bool counts_in(const Shard& shard, BackendSerial server) {
  const ShardReplica* replica = shard.find_replica(server);
  return replica != nullptr && replica->stage == ReplicaStage::kInSync;
}

Shard with_new_primary_term(Shard shard, cluster::ShardServer primary) {
  shard.primary = std::move(primary);
  shard.since = ++shard.view;
  return shard;
}

}  // namespace

CacheFailover::Output CacheFailover::step(const cluster::ClusterMap& map, base::Instant now) {
  Output output;
  has_vacancy_ = false;
  std::erase_if(servers_, [&](const auto& entry) {
    const auto backend = map.backends.find(entry.first);
    return !entry.second.command &&
           (backend == map.backends.end() ||
            !cluster::has_shard_replicas(map.pools.at(backend->second.pool).spec.consistency));
  });
  std::erase_if(watches_, [&](const auto& entry) {
    const auto pool = map.pools.find(entry.first.first);
    return pool == map.pools.end() || pool->second.find_shard(entry.first.second) == nullptr;
  });
  for (const auto& [serial, pool] : map.pools) {
    if (pool.spec.protocol != cluster::Protocol::kMemcached || pool.shards.empty()) continue;
    std::map<std::string_view, std::vector<const Backend*>> servers;  // by shard
    for (const auto& [number, backend] : map.backends) {
      if (backend.pool == serial && backend.state != cluster::BackendState::kRemoved)
        servers[cluster::shard_name_of(backend.spec)].push_back(&backend);
    }
    for (const Shard& shard : pool.shards) {
      Watch& watch = watches_[{serial, shard.name}];
      if (watch.proposed_index == shard.index && now < watch.proposed_at + kTimeToCommit) continue;
      std::optional<Shard> next;
      if (cluster::has_shard_replicas(pool.spec.consistency)) {
        Context context{map, shard, std::move(servers[shard.name]), watch, now};
        observe(context);
        next = decide(context);
        for (const Backend* backend : context.servers) {
          if (!next) send_command(context, *backend, output);
        }
      } else if (!shard.replicas.empty()) {
        next = shard;
        next->replicas.clear();
      }
      if (!next) continue;
      watch.proposed_index = shard.index;
      watch.proposed_at = now;
      output.changes.push_back({serial, std::move(*next)});
    }
  }
  return output;
}

void CacheFailover::on_result(BackendSerial serial, const CacheResult& result, base::Instant now) {
  Server& server = servers_[serial];
  const std::optional<CacheCommand> command = std::exchange(server.command, std::nullopt);
  if (!command) return;
  server.failure = result.failure;
  server.foreign = result.foreign;
  if (command->flushes) server.flush_failure = result.failure;
  if (!result.failure.empty() || result.run_id != server.run_id) {
    server.answers_since = server.flushed_at = server.fenced_at = base::kNever;
    server.shown_view = 0;
  }
  if (!result.failure.empty()) return;
  server.run_id = result.run_id;
  server.answers_since = std::min(server.answers_since, now);
  if (command->flushes) server.flushed_at = server.commanded_at;
  if (command->term_mark == 0) server.fenced_at = std::min(server.fenced_at, now);
  server.shown_view = command->view;
  const auto before = std::exchange(server.reports, {});
  for (size_t i = 0; i < command->reports.size(); ++i) {
    const BackendSerial subject = command->reports[i];
    if (result.reports[i].empty()) continue;
    server.reports[subject] = result.reports[i];
    if (before.contains(subject) && before.at(subject) == result.reports[i]) continue;
    for (const BackendSerial replica : command->reports) {
      if (replica == BackendSerial{} || (subject != BackendSerial{} && subject != replica))
        continue;
      // Only a flush that is sent later than this moment is sure to come after the write.
      servers_[replica].reported_at = now + base::Duration(1);
    }
  }
}

failover::ServerReport CacheFailover::report_of(BackendSerial server) const {
  const auto found = servers_.find(server);
  if (found == servers_.end()) return {};
  const Server& known = found->second;
  return {.join_refusal = known.failure.empty() ? known.flush_failure : known.failure,
          .foreign = known.foreign};
}

// --- the state of the servers ---

void CacheFailover::observe(Context& context) {
  const Shard& shard = context.shard;
  Watch& watch = context.watch;
  if (watch.view != shard.view) {
    watch.view = shard.view;
    watch.view_since = context.now;
    watch.vacant_since = base::kNever;
  }
  if (context.now >= watch.view_since + kTimeToLearn) watch.old_view = watch.view;
  for (const Backend* backend : context.servers) {
    const bool joins =
        shard.find_replica(backend->serial) != nullptr && !counts_in(shard, backend->serial);
    base::Instant& since = servers_[backend->serial].joins_since;
    since = joins ? std::min(since, context.now) : base::kNever;
  }
  const bool should_go =
      context.state_of(shard.primary.backend) != BackendState::kUp || is_replaced(shard.primary);
  const bool is_vacant = should_go || shard.primary.run_id.empty();
  watch.vacant_since = is_vacant ? std::min(watch.vacant_since, context.now) : base::kNever;
  if (should_go) context.failover_target = choose_failover_target(context);
  has_vacancy_ = has_vacancy_ || context.failover_target != nullptr;
}

bool CacheFailover::is_replaced(const cluster::ShardServer& server) {
  if (servers_[server.backend].foreign.origin) return true;
  const std::string& seen = servers_[server.backend].run_id;
  return !seen.empty() && !server.run_id.empty() && seen != server.run_id &&
         !mutated(memcached::Mutation::kIgnoreRestart);
}

const Backend* CacheFailover::choose_failover_target(const Context& context) {
  const Backend* cold = nullptr;
  for (const Backend* backend : context.servers) {
    if (backend->serial == context.shard.primary.backend || backend->state != BackendState::kUp ||
        !servers_[backend->serial].failure.empty()) {
      continue;
    }
    if (counts_in(context.shard, backend->serial)) {
      if (!is_replaced(context.shard.find_replica(backend->serial)->server)) return backend;
    } else if (cold == nullptr) {
      cold = backend;
    }
  }
  // An empty cache is better than none, but worse than a primary that still serves.
  return context.state_of(context.shard.primary.backend) == BackendState::kEjected ? cold : nullptr;
}

base::Instant CacheFailover::flushable_at(const Context& context, BackendSerial replica) {
  const Server& server = servers_[replica];
  const base::Instant since = std::max(server.joins_since, server.answers_since);
  // From here on, a proxy that does not know the replica finds that out at the primary.
  const bool is_announced =
      servers_[context.shard.primary.backend].shown_view == context.shard.view;
  return since != base::kNever && is_announced ? since + kJoinTime : base::kNever;
}

bool CacheFailover::needs_flush(const Context& context, BackendSerial serial) {
  const Server& server = servers_[serial];
  const auto lacks_flush_since = [&](base::Instant time) {
    return !happened_since(server.flushed_at, time);
  };
  const base::Instant vacant_since = context.watch.vacant_since;
  if (serial == context.shard.primary.backend) {
    // An operator has promoted a server that was no replica. A first primary keeps its data.
    return context.shard.primary.run_id.empty() && context.shard.is_open() &&
           lacks_flush_since(vacant_since);
  }
  if (server.reported_at != base::kNever && lacks_flush_since(server.reported_at)) return true;
  if (context.failover_target != nullptr) {
    const bool is_doubted = happened_since(server.reported_at, vacant_since - kTimeOfDoubt);
    const bool is_cold = serial == context.failover_target->serial &&
                         !counts_in(context.shard, serial) &&
                         !mutated(memcached::Mutation::kPromoteWithoutFlush);
    return (is_doubted || is_cold) && lacks_flush_since(vacant_since);
  }
  const base::Instant flushable = flushable_at(context, serial);
  return context.now >= flushable && lacks_flush_since(flushable) &&
         !mutated(memcached::Mutation::kJoinWithoutFlush);
}

// --- changes ---

std::optional<Shard> CacheFailover::decide(const Context& context) {
  if (context.failover_target != nullptr) return promote(context);
  if (context.shard.primary.run_id.empty() || is_replaced(context.shard.primary))
    return open(context);
  Shard next = update_replicas(context);
  if (next == context.shard) return std::nullopt;
  return next;
}

std::optional<Shard> CacheFailover::open(const Context& context) {
  const BackendSerial serial = context.shard.primary.backend;
  const Server& primary = servers_[serial];
  if (primary.answers_since == base::kNever || needs_flush(context, serial)) return std::nullopt;
  Shard next = with_new_primary_term(context.shard, {serial, primary.run_id});
  next.replicas.clear();
  return next;
}

std::optional<Shard> CacheFailover::promote(const Context& context) {
  const Shard& shard = context.shard;
  const BackendSerial failover_target = context.failover_target->serial;
  const BackendSerial former = shard.primary.backend;
  const bool still_serves = context.state_of(former) != BackendState::kEjected;
  const bool can_wait = still_serves && !is_replaced(shard.primary);
  const auto is_ready = [&](BackendSerial serial) {
    const Server& server = servers_[serial];
    if (server.answers_since == base::kNever || needs_flush(context, serial)) return false;
    return has_passed(server.fenced_at, can_wait ? kTimeForCopies : base::Duration(),
                      context.now) ||
           mutated(memcached::Mutation::kPromoteWithoutFence);
  };
  if (!is_ready(failover_target)) return std::nullopt;
  Shard next = with_new_primary_term(shard, {failover_target, servers_[failover_target].run_id});
  // A silent replica must not delay the shard, so one that is not ready soon joins anew.
  bool drops_one = false;
  std::erase_if(next.replicas, [&](const ShardReplica& replica) {
    const BackendSerial serial = replica.server.backend;
    if (serial == failover_target || context.state_of(serial) != BackendState::kUp) return true;
    if (is_replaced(replica.server)) return true;
    drops_one = drops_one || !is_ready(serial);
    return !is_ready(serial);
  });
  const base::Duration wait = kBetweenOrders + (can_wait ? kTimeForCopies : base::Duration());
  if (drops_one && !has_passed(context.watch.vacant_since, wait, context.now)) return std::nullopt;
  // Proxies learn the change at different times, and the late ones still read the former primary.
  if (still_serves && !servers_[former].run_id.empty()) {
    next.replicas.push_back({{former, servers_[former].run_id}});
  }
  return next;
}

Shard CacheFailover::update_replicas(const Context& context) {
  Shard next = context.shard;
  std::erase_if(next.replicas, [&](const ShardReplica& replica) {
    const BackendSerial serial = replica.server.backend;
    const bool was_just_primary =
        context.state_of(serial) == BackendState::kDraining &&
        replica.stage == ReplicaStage::kJoining &&
        !has_passed(servers_[serial].joins_since, kTimeForCopies, context.now);
    return (context.state_of(serial) != BackendState::kUp && !was_just_primary) ||
           is_replaced(replica.server);
  });
  for (ShardReplica& replica : next.replicas) {
    const BackendSerial serial = replica.server.backend;
    if (context.now >= flushable_at(context, serial) && !needs_flush(context, serial)) {
      replica.stage = ReplicaStage::kInSync;
    }
  }
  for (const Backend* backend : context.servers) {
    const Server& server = servers_[backend->serial];
    if (backend->serial == next.primary.backend || backend->state != BackendState::kUp ||
        context.shard.find_replica(backend->serial) != nullptr ||
        server.answers_since == base::kNever) {
      continue;
    }
    next.replicas.push_back({{backend->serial, server.run_id}});
    next.view = context.shard.view + 1;
  }
  return next;
}

// --- commands ---

void CacheFailover::send_command(const Context& context, const Backend& backend, Output& output) {
  const Shard& shard = context.shard;
  Server& server = servers_[backend.serial];
  if (backend.state == BackendState::kEjected) server.answers_since = base::kNever;
  if (server.command || backend.state == BackendState::kEjected) return;
  CacheCommand command{.server = backend.serial, .flushes = needs_flush(context, backend.serial)};
  if (context.failover_target == nullptr && counts_in(shard, backend.serial))
    command.term_mark = shard.since;
  if (backend.serial == shard.primary.backend) {
    command.view = context.watch.old_view;
    command.reports.emplace_back();
    for (const ShardReplica& replica : shard.replicas) {
      command.reports.push_back(replica.server.backend);
    }
  }
  const bool has_term_mark = server.fenced_at == base::kNever;
  const bool is_urgent = command.flushes || has_term_mark != (command.term_mark != 0);
  const bool is_due =
      server.commanded_at == base::kNever || context.now >= server.commanded_at + kBetweenOrders;
  if (!is_due && !(is_urgent && server.failure.empty())) return;
  if (command.term_mark != 0) server.fenced_at = base::kNever;
  server.commanded_at = context.now;
  output.commands.push_back(server.command.emplace(std::move(command)));
}

}  // namespace quorate::control
