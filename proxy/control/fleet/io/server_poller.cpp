#include "proxy/control/fleet/io/server_poller.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "backends/memcached/handshake.h"
#include "backends/memcached/own_requests.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/fleet/server_differences.h"
#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/timeline/io/cluster_time.h"

namespace quorate::control {

namespace {

constexpr base::Duration kBetweenReadings = std::chrono::seconds(15);
constexpr base::Duration kBetweenShownReadings = std::chrono::seconds(2);
constexpr base::Duration kReadingTimeout = std::chrono::seconds(3);
constexpr size_t kReadingsPerSecond = 10;

bool is_in_pool(const relay::BackendPlan& server) {
  return server.state != cluster::BackendState::kRemoved;
}

}  // namespace

ServerPoller::Server& ServerPoller::server_of(const relay::PoolPlan& pool,
                                              std::shared_ptr<const relay::BackendPlan> backend) {
  const auto [place, is_new] = servers_.try_emplace({pool.name, backend->name, backend->label});
  Server& server = place->second;
  if (is_new) server.asked = common::monotonic_now();
  server.plan = std::move(backend);
  server.pool = pool.name;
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
  polls_all_ = polls_all;
  readings_left_ = kReadingsPerSecond;
  const bool adds_traffic = ++seconds_ % RecentStats::kRecentSteps == 0;
  const base::Instant now = common::monotonic_now();
  std::map<std::string_view, size_t> sizes;  // of the pools
  for (const auto& [key, server] : servers_) sizes[server.pool] += is_in_pool(*server.plan) ? 1 : 0;
  std::vector<Server*> due;
  for (auto& [key, server] : servers_) {
    const bool is_compared = polls_all && is_in_pool(*server.plan) && sizes[server.pool] > 1;
    if (std::exchange(server.is_compared, is_compared) != is_compared) {
      server.config.reset();
      if (is_compared) server.asked = now - kBetweenReadings;
    }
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

PoolDifferences ServerPoller::differences(const relay::ServingPlan& plan) const {
  std::map<std::string, std::vector<ComparedServer>> pools;
  for (const auto& [key, server] : servers_) {
    if (server.config)
      pools[server.pool].push_back(
          {server.plan->label, *server.config, server.plan->has_one_database()});
  }
  PoolDifferences all;
  for (const auto& [name, servers] : pools) {
    const relay::PoolPlan* pool = plan.pool_named(name);
    if (pool == nullptr) continue;
    ServerDifferences found = compare_servers(servers, pool->protocol, pool->consistency);
    if (!found.lines.empty() || !found.unknown.empty())
      all.pools.push_back({name, std::move(found.lines), std::move(found.unknown)});
  }
  return all;
}

std::map<cluster::BackendId, ConnectionUse> ServerPoller::connections() const {
  std::map<cluster::BackendId, ConnectionUse> all;
  if (!polls_all_) return all;
  for (const auto& [key, server] : servers_) {
    if (is_in_pool(*server.plan)) all[server.plan->id] = server.history.connection_use();
  }
  return all;
}

PolledServers ServerPoller::polled() const {
  PolledServers all;
  if (!polls_all_) return all;
  for (const auto& [key, server] : servers_) {
    if (is_in_pool(*server.plan))
      all[server.plan->id] = {server.pool, server.plan->label, &server.history};
  }
  return all;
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
    wire::append_command(requests.bytes, {wire::own_spelling("INFO")});
  } else {
    const auto commands =
        server.speaks_binary ? memcached::CommandSet::kBinary : memcached::CommandSet::kText;
    server.connection = client_.open(plan, flavor_of(commands), kReadingTimeout, on_failure);
    requests =
        memcached::greeting(flavor_of(commands), {.user = plan.user, .password = plan.password});
    memcached::append_stats(requests.bytes, commands);
    // A full server sends only one line, so the first reply is taken alone.
    client_.ask(server.connection, std::exchange(requests.bytes, {}), 1,
                [this, &server](const client::AsyncClient::Replies& replies) {
                  if (has_connection_limit_error(replies[0]))
                    finish(server, read_memcached_stats(replies[0]));
                });
    --requests.replies;
  }
  client_.ask(server.connection, requests.bytes, requests.replies + 1,
              [this, &server](const client::AsyncClient::Replies& replies) {
                const std::string& reply = replies.back();
                if (server.is_redis) return read_redis_config(server, reply);
                read_memcached_settings(server, reply);
              });
}

void ServerPoller::read_redis_config(Server& server, const std::string& info) {
  redis::CommandNames names;
  if (const config::PoolSettings* own = settings_.find_pool(server.pool))
    names.lines = own->rename_commands;
  const auto commands = server.is_compared ? server.reader.on_info(info, names) : redis::Pipeline();
  const auto on_replies = [this, &server, reading = read_redis_info(info)](
                              const client::AsyncClient::Replies& replies) {
    server.reader.on_replies(replies);
    const ServerConfig& config = server.reader.config();
    if (server.is_compared && (!replies.empty() || !config.values.empty())) server.config = config;
    finish(server, reading);
  };
  if (commands.count() == 0) return on_replies({});
  client_.ask(server.connection, commands.bytes, commands.count(), on_replies);
}

void ServerPoller::read_memcached_settings(Server& server, const std::string& stats) {
  const ServerReading reading = read_memcached_stats(stats);
  if (!server.is_compared || !reading) return finish(server, reading);
  std::string request;
  memcached::append_stats(
      request, server.speaks_binary ? memcached::CommandSet::kBinary : memcached::CommandSet::kText,
      "settings");
  client_.ask(server.connection, request, 1,
              [this, &server, stats, reading](const client::AsyncClient::Replies& replies) {
                if (server.is_compared) server.config = read_memcached_config(stats, replies[0]);
                finish(server, reading);
              });
}

void ServerPoller::finish(Server& server, ServerReading reading) {
  client_.end(server.connection);
  // A memcached accepts a login in only one of its two protocols.
  if (!reading && !server.plan->user.empty()) server.speaks_binary = !server.speaks_binary;
  server.history.add_reading(std::move(reading), cluster_time_ms(facts_));
}

}  // namespace quorate::control
