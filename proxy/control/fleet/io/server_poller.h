// ServerPoller: sends INFO or `stats` to the servers, and keeps a ServerHistory for each one.
// In a pool of several servers, it also reads the settings that they should share.
//
// A reading has a short connection of its own, so it delays no client and no health check. Called
// by FleetMonitor, on the control loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

#include "proxy/client/async_client.h"
#include "proxy/config/settings.h"
#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/fleet/server_config.h"
#include "proxy/control/fleet/server_history.h"
#include "proxy/control/fleet/stats_messages.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class ServerPoller {
 public:
  /// `settings` and `facts` must outlive the poller.
  ServerPoller(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
               const relay::ProcessFacts& facts)
      : client_(loop, buffer), settings_(settings), facts_(facts) {}

  /// Called each second. Without `polls_all`, only json() makes the poller read a server.
  void on_second(const relay::ServingPlan& plan, const FleetStats& fleet, bool polls_all);
  /// Returns the body of /api/v1/server, or "" if the pool has no backend with that name or
  /// address. Begins a new reading for the next call, unless the last one is recent.
  std::string json(const relay::ServingPlan& plan, const std::string& pool,
                   const std::string& backend);
  /// Compares the last settings of the servers. One that has never answered is left out.
  PoolDifferences differences(const relay::ServingPlan& plan) const;
  /// Returns the connections of the servers in use. Returns none without `polls_all`.
  std::map<cluster::BackendId, ConnectionUse> connections() const;
  /// Returns the servers in use, until the next call of on_second(). Returns none without
  /// `polls_all`.
  PolledServers polled() const;
  void close() { client_.close(); }

 private:
  using Key = std::tuple<std::string, std::string, std::string>;  ///< pool, name, address
  struct Server {
    std::shared_ptr<const relay::BackendPlan> plan;
    std::string pool;
    bool is_redis = true;
    bool speaks_binary = false;
    bool is_compared = false;
    base::Instant asked{};  ///< or when it was first seen
    client::ConnectionId connection{};
    ServerHistory history;
    RedisConfigReader reader;
    std::optional<ServerConfig> config;
  };

  Server& server_of(const relay::PoolPlan& pool, std::shared_ptr<const relay::BackendPlan> backend);
  void follow(const relay::ServingPlan& plan, bool adds_servers);
  void read(Server& server);
  void read_redis_config(Server& server, const std::string& info);
  void read_memcached_settings(Server& server, const std::string& stats);
  void finish(Server& server, ServerReading reading);

  client::AsyncClient client_;
  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  std::map<Key, Server> servers_;  ///< a server's connection ends before it is erased
  uint64_t seconds_ = 0;
  bool polls_all_ = false;
  size_t readings_left_ = 1;  ///< that json() may still begin in this second
};

}  // namespace quorate::control
