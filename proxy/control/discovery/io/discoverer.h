// Discoverer: does the I/O for Discovery in each pool with discovery. Queries the Redis
// Cluster nodes or the sentinels over persistent connections of an AsyncClient, on the control
// loop. A timeout or a bad reply is passed to Discovery as an answer with a problem.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proxy/client/async_client.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery/discovery.h"
#include "proxy/control/io/component.h"

namespace quorate::control {

class Discoverer : public Component {
 public:
  /// Called when the discovered servers of `pool` have changed.
  using OnFound = std::function<void(const std::string& pool)>;

  Discoverer(uv_loop_t* loop, io::ReadBuffer& buffer, OnFound on_found);
  ~Discoverer() override;

  /// Starts discovery for new pools. A known pool takes the new settings but keeps its seeds.
  void set_pools(const config::Settings& settings);
  /// Starts the next round early, because the pool's servers may have changed.
  void hint(const std::string& pool);
  /// An idle pool has one round a minute, and no connection in between. Only a Redis Cluster may be
  /// idle: its nodes redirect a proxy that is behind, while a former primary of Sentinel may not.
  void set_idle(const std::string& pool, bool is_idle);
  /// Returns nullptr if the pool has no discovery or no result yet.
  const FoundServers* found(const std::string& pool) const;
  /// Returns why the last round of the pool has failed, or nullopt.
  std::optional<std::string> problem(const std::string& pool) const;
  /// Returns the discovered servers by pool name.
  std::map<std::string, FoundServers> all_found() const;
  /// The loop must keep running until the handles are closed.
  void close() override;

 private:
  struct Pool;

  void begin_round(Pool& pool);
  void close(Pool& pool);
  void schedule(Pool& pool);
  void ask(Pool& pool, const ServerAddress& address);
  client::ConnectionId open(Pool& pool, const ServerAddress& address, base::Duration timeout);
  void finish(Pool& pool, const ServerAddress& address, DiscoveryAnswer answer);
  void forget_unasked(Pool& pool, const std::vector<ServerAddress>& asked);

  uv_loop_t* loop_;
  client::AsyncClient client_;
  OnFound on_found_;
  std::map<std::string, std::unique_ptr<Pool>> pools_;
};

}  // namespace quorate::control
