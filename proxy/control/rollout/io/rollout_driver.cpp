#include "proxy/control/rollout/io/rollout_driver.h"

#include <utility>
#include <vector>

#include "backends/redis/command_names.h"
#include "backends/redis/connection_names.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/io/cache_connection.h"
#include "proxy/control/migration/io/proxy_fence.h"

namespace quorate::control {

namespace {

/// A faulty server could answer byte by byte, and so keep the other servers from their fences.
constexpr base::Duration kLongestVisit = std::chrono::seconds(5);

struct ServerToFence : FenceTask::Server {
  keys::Endpoint endpoint;
};

void fence_redis(const ServerToFence& target, const std::string& pool, uint64_t fence) {
  keys::RetryPolicy once(std::nullopt, {.interruption = [] { return std::nullopt; }});
  keys::Keyspace server(target.endpoint, once);
  const auto has_fence = [&] {
    const wire::RespTree score =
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

}  // namespace

void RolloutDriver::on_tick(const Tick& tick) {
  job_.on_poll();
  if (!settings_.cluster.grouped() || !tick.is_serving || job_.is_running()) return;
  if (auto done = std::exchange(visits_, {}))
    runner_.on_results(done->pool, std::move(done->results), done->ended);
  const member::MemberStatus self = tick.membership.member_status();
  const auto is_served = [this](const cluster::Pool& pool) {
    const relay::PoolPlan* served = topology_.plan().pool_named(pool.spec.name);
    return served != nullptr && served->rollout == pool.rollout;
  };
  const RolloutRunner::Output output =
      runner_.step({topology_.map(), self.leads, self.role == member::Role::kObserver, self.leader,
                    is_served, tick.now});
  if (output.task) start(*output.task);
  for (const cluster::AdvanceRollout& proposal : output.proposals) {
    if (std::exchange(is_requesting_, true)) return;
    tick.membership.request(cluster::Change(proposal),
                            [this](const group::Outcome&) { is_requesting_ = false; });
  }
}

void RolloutDriver::start(const FenceTask& task) {
  const cluster::PoolSpec& spec = topology_.map().pools.at(task.pool).spec;
  const relay::ServingPlan& plan = topology_.plan();
  const auto served = plan.pools[plan.pool_named(spec.name)->id];
  const config::PoolSettings* own = settings_.find_pool(spec.name);
  std::vector<ServerToFence> servers;
  for (const FenceTask::Server& server : task.servers) {
    const auto id = topology_.backend_of(server.serial);
    if (!id) continue;
    keys::Endpoint endpoint = endpoint_of_node(*plan.backends[*id], std::chrono::seconds(1));
    endpoint.client_command = redis::CommandNames{own->rename_commands}("CLIENT");
    if (!trusts_servers(spec.consistency)) endpoint.lifetime = kLongestVisit;
    servers.push_back({server, std::move(endpoint)});
  }
  Visits& visits = visits_.emplace(Visits{task.pool});
  job_.start([this, &visits, served, fence = task.fence, all = std::move(servers)] {
    for (const ServerToFence& server : all) {
      if (job_.interruption()) break;
      std::optional<std::string>& problem = visits.results[server.serial];
      try {
        if (served->protocol == cluster::Protocol::kRedis) {
          fence_redis(server, served->migration.fence_name, fence);
        } else {
          raise_fence_item(server.endpoint, served->fence_item, fence);
        }
      } catch (const keys::Error& error) {
        problem = error.problem().text;
      }
    }
    visits.ended = common::monotonic_now();
  });
}

}  // namespace quorate::control
