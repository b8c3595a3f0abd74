#include "proxy/control/fleet/io/server_poller.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "backends/memcached/handshake.h"
#include "backends/memcached/own_requests.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/timeline/io/cluster_time.h"

namespace quorate::control {

namespace {

constexpr base::Duration kBetweenReadings = std::chrono::seconds(15);
constexpr base::Duration kBetweenShownReadings = std::chrono::seconds(2);
constexpr base::Duration kReadingTimeout = std::chrono::seconds(3);
constexpr size_t kReadingsPerSecond = 10;

}  // namespace

ServerPoller::Server& ServerPoller::server_of(const relay::PoolPlan& pool,
                                              std::shared_ptr<const relay::BackendPlan> backend) {
  const auto [place, is_new] = servers_.try_emplace({pool.name, backend->name, backend->label});
  Server& server = place->second;
  if (is_new) server.asked = common::monotonic_now();
  server.plan = std::move(backend);
  server.is_redis = pool.protocol == cluster::Protocol::kRedis;
  return server;
}

void ServerPoller::follow(const relay::ServingPlan& plan, bool adds_servers) {
  if (servers_.empty() && !adds_servers) return;
  for (auto& [key, server] : servers_) server.plan = nullptr;
  for (const auto& backend : plan.backends) {
    if (backend == nullptr || backend->is_placeholder()) continue;
    const auto& pool = plan.pools[backend->pool];
    if (pool == nullptr) continue;
    if (adds_servers || servers_.contains({pool->name, backend->name, backend->label}))
      server_of(*pool, backend);
  }
  std::erase_if(servers_, [this](const auto& one) {
    if (one.second.plan == nullptr) client_.end(one.second.connection);
    return one.second.plan == nullptr;
  });
}

void ServerPoller::on_second(const relay::ServingPlan& plan, const FleetStats& fleet,
                             bool polls_all) {
  follow(plan, polls_all);
  readings_left_ = kReadingsPerSecond;
  const bool adds_traffic = ++seconds_ % RecentStats::kRecentSteps == 0;
  const base::Instant now = common::monotonic_now();
  std::vector<Server*> due;
  for (auto& [key, server] : servers_) {
    if (polls_all && now - server.asked >= kBetweenReadings) due.push_back(&server);
    if (!adds_traffic) continue;
    const auto& [pool, name, address] = key;
    server.history.add_traffic(fleet.traffic.of_backend(pool, name, address), fleet.missing.size(),
                               cluster_time_ms(facts_));
  }
  std::ranges::sort(due, {}, &Server::asked);
  due.resize(std::min(due.size(), kReadingsPerSecond));
  for (Server* server : due) read(*server);
}

std::string ServerPoller::json(const relay::ServingPlan& plan, const std::string& pool,
                               const std::string& backend) {
  const relay::PoolPlan* served = plan.pool_named(pool);
  if (served == nullptr) return {};
  std::shared_ptr<const relay::BackendPlan> found;
  for (const auto& one : plan.backends) {
    if (one == nullptr || one->pool != served->id || one->is_placeholder()) continue;
    if (one->name == backend || (found == nullptr && one->label == backend)) found = one;
  }
  if (found == nullptr) return {};
  Server& server = server_of(*served, found);
  const bool is_due = server.connection == client::ConnectionId{} ||
                      common::monotonic_now() - server.asked >= kBetweenShownReadings;
  if (is_due && readings_left_ > 0) {
    --readings_left_;
    read(server);
  }
  return server.history.json(cluster_time_ms(facts_));
}

void ServerPoller::read(Server& server) {
  if (client_.is_open(server.connection)) return;
  server.asked = common::monotonic_now();
  const relay::BackendPlan& plan = *server.plan;
  const auto on_failure = [this, &server](const base::Error& why) {
    finish(server, base::Failure{why.text});
  };
  link::Greeting requests;
  if (server.is_redis) {
    server.connection = client_.open_redis(plan, kReadingTimeout, on_failure);
    wire::append_command(requests.bytes, {"INFO"});
  } else {
    const auto commands =
        server.speaks_binary ? memcached::CommandSet::kBinary : memcached::CommandSet::kText;
    server.connection = client_.open(plan, flavor_of(commands), kReadingTimeout, on_failure);
    requests =
        memcached::greeting(flavor_of(commands), {.user = plan.user, .password = plan.password});
    memcached::append_stats(requests.bytes, commands);
  }
  client_.ask(server.connection, requests.bytes, requests.replies + 1,
              [this, &server](const client::AsyncClient::Replies& replies) {
                finish(server, server.is_redis ? read_redis_info(replies.back())
                                               : read_memcached_stats(replies.back()));
              });
}

void ServerPoller::finish(Server& server, ServerReading reading) {
  client_.end(server.connection);
  // A memcached accepts a login in only one of its two protocols.
  if (!reading && !server.plan->user.empty()) server.speaks_binary = !server.speaks_binary;
  server.history.add_reading(std::move(reading), cluster_time_ms(facts_));
}

}  // namespace quorate::control
