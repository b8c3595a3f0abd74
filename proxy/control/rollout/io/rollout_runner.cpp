#include "proxy/control/rollout/io/rollout_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/command_names.h"
#include "backends/redis/connection_names.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/io/proxy_fence.h"
#include "proxy/relay/backends/fence_lease.h"

namespace quorate::control {

namespace {

constexpr base::Duration kFenceRetry = std::chrono::milliseconds(300);
constexpr base::Duration kFenceRenewal = std::chrono::seconds(10);
/// A faulty server could answer byte by byte, and so keep the other servers from their fences.
constexpr base::Duration kLongestVisit = std::chrono::seconds(5);
/// The lease of the workers, and the time in which a proxy notices that it has no leader.
constexpr base::Duration kMemcachedWait = relay::FenceLease::kLongest + std::chrono::seconds(2);
/// A proxy without a session notes nothing. It gets this time for each state, before it is fenced.
constexpr base::Duration kShortestState = std::chrono::milliseconds(200);

struct ServerToFence {
  cluster::BackendSerial serial;
  keys::Endpoint endpoint;
  bool is_replica;  ///< of a Redis shard: it gets the fence from its primary
};

/// Returns true for the leader. If the leader's file lacks the pool, it is true for all members.
bool fences_pool(const cluster::ClusterMap& map, const cluster::Pool& pool,
                 const member::MemberStatus& self) {
  if (self.leads || self.role == member::Role::kObserver) return self.leads;
  return std::ranges::any_of(map.sessions, [&](const auto& entry) {
    const cluster::Session& session = entry.second;
    return session.name == self.leader && session.has_named_keys &&
           cluster::keys_of(session, pool.serial) == nullptr;
  });
}

void fence_redis(const ServerToFence& target, const std::string& pool, uint64_t fence) {
  keys::RetryPolicy once(std::nullopt, {.interruption = [] { return std::nullopt; }});
  keys::Keyspace server(target.endpoint, once);
  const auto has_fence = [&] {
    const keys::Reply score =
        server.ask(0, {"ZSCORE", std::string(redis::kMigrationFenceKey), pool});
    if (score.is_error())
      throw keys::Error(server.name() + " refuses ZSCORE: " + keys::printable(score.text));
    return base::parse_integer<uint64_t>(score.text).value_or(0) >= fence;
  };
  if (!has_fence()) {
    if (target.is_replica) throw keys::Error(server.name() + " lags behind its primary");
    raise_migration_fence(server, pool, fence);
  }
  kill_older(server, redis::kWorkerName, pool, fence);
}

void fence_memcached(const keys::Endpoint& endpoint, const std::string& item, uint64_t fence) {
  client::BlockingClient server(endpoint.address, config::Protocol::kMemcached,
                                {.user = endpoint.user, .password = endpoint.password},
                                endpoint.timeout);
  const auto ask = [&](const std::string& request) {
    server.send(request);
    std::string reply = server.receive();
    // The value and "END" are two more lines.
    for (int line = 0; line < 2 && reply.starts_with("VALUE "); ++line) reply += server.receive();
    if (!server.ok()) throw keys::Error(endpoint.name + ": " + server.problem());
    return reply;
  };
  // The fence only rises, also if a former leader is late with an older one.
  const std::string found = ask("gets " + item + "\r\n");
  const auto present = memcached::value_in(found);
  if (present && base::parse_integer<uint64_t>(*present).value_or(0) >= fence) return;
  const std::string_view line = std::string_view(found).substr(0, found.find('\r'));
  const std::string_view token = present ? line.substr(line.rfind(' ')) : "";
  const bool has_token = present && token != " 0";  // a server with -C has none
  const std::string value = std::to_string(fence);
  const std::string reply = ask(fmt::format("{} {} 0 0 {}{}\r\n{}\r\n",
                                            has_token ? "cas"
                                            : present ? "set"
                                                      : "add",
                                            item, value.size(), has_token ? token : "", value));
  if (!reply.starts_with("STORED"))
    throw keys::Error(endpoint.name + " refuses the fence: " + keys::printable(reply));
}

}  // namespace

void RolloutRunner::on_tick(const Tick& tick) {
  job_.on_poll();
  if (!settings_.cluster.grouped() || !tick.is_serving || job_.is_running()) return;
  const cluster::ClusterMap& map = topology_.map();
  std::erase_if(attempts_, [&](const auto& entry) { return !map.pools.contains(entry.first); });
  // One attempt runs at a time. The pool that has waited longest comes next.
  const cluster::Pool* next = nullptr;
  base::Instant earliest = tick.now;
  for (const auto& [serial, pool] : map.pools) {
    const cluster::Rollout& rollout = pool.rollout;
    if (rollout.epoch == 0 || pool.is_released() || !cluster::lagging_proxies(map, pool).empty() ||
        !fences_pool(map, pool, tick.membership.member_status())) {
      continue;
    }
    Attempt& attempt = attempts_[serial];
    if (const std::pair state(rollout.epoch, rollout.fencing_epoch); attempt.state != state) {
      attempt.state = state;
      attempt.not_before = tick.now + kShortestState;
    }
    if (tick.now < attempt.not_before) continue;
    if (rollout.state == cluster::RolloutState::kAdopting) {
      request(tick, {serial, rollout.epoch, cluster::RolloutState::kFencing});
      continue;
    }
    const relay::PoolPlan* served = topology_.plan().pool_named(pool.spec.name);
    if (served == nullptr || served->rollout != rollout) continue;
    const base::Instant due = attempt.fencing_epoch != rollout.fencing_epoch ? base::Instant{}
                              : rollout.is_complete() ? attempt.ended + kFenceRenewal
                                                      : advance(tick, pool, attempt);
    if (due >= earliest) continue;
    earliest = due;
    next = &pool;
  }
  if (next != nullptr) begin_attempt(*next);
}

base::Instant RolloutRunner::advance(const Tick& tick, const cluster::Pool& pool,
                                     const Attempt& attempt) {
  const auto problem = fencing_problem(topology_.map(), pool, attempt.results);
  const std::string text = problem.value_or("").substr(0, cluster::kMaxTextBytes);
  const bool is_redis = pool.spec.protocol == cluster::Protocol::kRedis;
  if (!problem && (is_redis || tick.now >= attempt.ended + kMemcachedWait)) {
    request(tick, {pool.serial, pool.rollout.epoch, cluster::RolloutState::kComplete});
  } else if (text.empty() != pool.rollout.problem.empty() ||
             (text != pool.rollout.problem && tick.now >= reported_at_ + kFenceRenewal)) {
    reported_at_ = tick.now;
    request(tick, {pool.serial, pool.rollout.epoch, cluster::RolloutState::kFencing, false, text});
  }
  return problem ? attempt.ended + kFenceRetry : base::kNever;
}

void RolloutRunner::request(const Tick& tick, cluster::AdvanceRollout change) {
  if (std::exchange(is_requesting_, true)) return;
  tick.membership.request(cluster::Change(std::move(change)),
                          [this](const group::Outcome&) { is_requesting_ = false; });
}

void RolloutRunner::begin_attempt(const cluster::Pool& pool) {
  const cluster::ClusterMap& map = topology_.map();
  const relay::ServingPlan& plan = topology_.plan();
  const auto served = plan.pools[plan.pool_named(pool.spec.name)->id];
  const auto own = std::ranges::find(settings_.pools, pool.spec.name, &config::PoolSettings::name);
  std::vector<ServerToFence> servers;
  for (const auto& server : plan.backends) {
    if (server == nullptr || server->pool != served->id || server->is_placeholder()) continue;
    const cluster::Backend& backend = map.backends.at(server->serial);
    const bool is_needed = !pool.rollout.is_complete() && !pool.spec.is_quorum();
    if (backend.state == cluster::BackendState::kEjected && !is_needed) continue;
    if (pool.spec.is_quorum() && !backend.incarnation) continue;
    ServerToFence target{server->serial, endpoint_of_node(*server, std::chrono::seconds(1)),
                         shard_of(map, backend) != nullptr && !is_primary(map, backend)};
    target.endpoint.client_command = redis::CommandNames{own->rename_commands}("CLIENT");
    if (!trusts_servers(pool.spec.consistency)) target.endpoint.lifetime = kLongestVisit;
    servers.insert(target.is_replica ? servers.end() : servers.begin(), std::move(target));
  }
  Attempt& attempt = attempts_[pool.serial];
  attempt = {.fencing_epoch = pool.rollout.fencing_epoch, .state = attempt.state};
  job_.start([this, &attempt, served, all = std::move(servers)] {
    for (const ServerToFence& server : all) {
      if (job_.interruption()) break;
      std::string& problem = attempt.results[server.serial];
      try {
        if (served->protocol == cluster::Protocol::kRedis) {
          fence_redis(server, served->migration.fence_name, served->rollout.fencing_epoch);
        } else {
          fence_memcached(server.endpoint, served->fence_item, served->rollout.fence);
        }
      } catch (const keys::Error& error) {
        problem = error.problem().text;
      }
    }
    attempt.ended = common::monotonic_now();
  });
}

}  // namespace quorate::control
