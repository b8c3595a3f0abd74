// `quorate check --online` for pools with discovery: asks a seed what the running proxy would ask.
#include <utility>

#include "proxy/client/blocking_client.h"
#include "proxy/config/login.h"
#include "proxy/control/discovery/discovery.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

DiscoveryAnswer ask_node(client::BlockingClient& node, const config::Address& address) {
  const std::string info = node.ask({"CLUSTER", "INFO"});
  const std::string slots = node.ask({"CLUSTER", "SLOTS"});
  const std::string nodes = node.ask({"CLUSTER", "NODES"});
  return read_cluster({address.host, address.port}, info, slots, nodes);
}

DiscoveryAnswer ask_sentinel(client::BlockingClient& sentinel, const std::string& name) {
  const std::string where = sentinel.ask({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name});
  const std::string primary = sentinel.ask({"SENTINEL", "MASTER", name});
  const std::string replicas = sentinel.ask({"SENTINEL", "REPLICAS", name});
  return read_sentinel(where, primary, replicas);
}

}  // namespace

config::BackendSettings discovered_backend(const config::PoolSettings& pool,
                                           const config::Address& address) {
  const config::Login login = config::login_for(pool, address);
  config::BackendSettings backend = pool.backends.front();
  backend.address = config::with_tls(pool, address);
  backend.user = login.user;
  backend.password = login.password;
  return backend;
}

Inspection inspect_seed(const config::PoolSettings& pool, const config::Address& address) {
  const bool is_cluster = pool.discovery == config::Discovery::kCluster;
  config::BackendSettings seed = discovered_backend(pool, address);
  if (!is_cluster) {
    seed.user = pool.sentinel_user;
    seed.password = pool.sentinel_password;
    seed.db = 0;
  }
  Inspection inspection =
      inspect_redis(seed, is_cluster ? RedisRole::kClusterNode : RedisRole::kSentinel,
                    pool.limits.connect_timeout);
  if (!inspection.ok()) return inspection;
  client::BlockingClient server(address, pool.protocol,
                                {.user = seed.user, .password = seed.password},
                                pool.limits.connect_timeout);
  auto answer = is_cluster ? ask_node(server, address) : ask_sentinel(server, pool.sentinel_name);
  inspection.problem = server.ok() ? answer.problem : server.problem();
  if (inspection.ok() && !answer.certain) inspection.problem = "its cluster_state is not ok";
  inspection.servers = std::move(answer.found);
  return inspection;
}

}  // namespace quorate::control
