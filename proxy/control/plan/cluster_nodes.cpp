#include "proxy/control/plan/cluster_nodes.h"

#include <fmt/format.h>

#include <string>

#include "consensus/cluster/pool_access.h"
#include "consensus/ring/hash.h"
#include "proxy/config/address.h"

namespace quorate::control {

namespace {

/// Returns the first TCP listener that is not loopback, or else the first TCP listener. Returns
/// nullptr if the pool does not show its owners.
const config::Address* cluster_listener(const config::PoolSettings& pool,
                                        const cluster::Pool& agreed) {
  if (!pool.emulate_cluster || !agreed.spec.has_redis_cluster_slots()) return nullptr;
  const config::Address* loopback = nullptr;
  for (const config::Address& address : pool.listen) {
    if (address.is_unix() || address.port == 0) continue;
    if (!config::is_loopback(address)) return &address;
    if (loopback == nullptr) loopback = &address;
  }
  return loopback;
}

/// The id depends on the member's name, so it stays after a restart, as in Redis Cluster.
std::string cluster_node_id(const cluster::ClusterMap& map, const std::string& member) {
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, member);
  return fmt::format("{:016x}{:016x}{:08x}", hash, map.cluster.high,
                     static_cast<uint32_t>(map.cluster.low));
}

}  // namespace

std::optional<config::Address> advertised_address(const config::ClusterSettings& cluster,
                                                  const config::PoolSettings& pool,
                                                  const cluster::Pool& agreed) {
  const config::Address* listener = cluster_listener(pool, agreed);
  const std::optional<config::Address> peer = cluster.own_address();
  if (listener == nullptr || !peer) return std::nullopt;
  config::Address address = pool.advertise.value_or(*listener);
  address.tls = listener->tls;
  if (config::is_wildcard_host(address)) address.host = peer->host;
  // On another machine, a loopback address leads to another proxy, or to none.
  if (!pool.advertise && config::is_loopback(address) && !config::is_loopback(*peer)) {
    return std::nullopt;
  }
  return address;
}

std::optional<relay::ClusterNodes> cluster_nodes_of(const config::ClusterSettings& cluster,
                                                    const config::PoolSettings& pool,
                                                    const cluster::ClusterMap& map,
                                                    const cluster::Pool& agreed) {
  const config::Address* listener = cluster_listener(pool, agreed);
  if (listener == nullptr) return std::nullopt;
  relay::ClusterNodes found{.nodes = {{.id = cluster_node_id(map, cluster.member)}},
                            .listen_port = listener->port};
  for (const auto& [id, session] : map.sessions) {
    const auto member = map.members.find(session.member);
    if (member == map.members.end() || !cluster::may_own_slots(map, session, agreed)) continue;
    const cluster::FilePool* noted = cluster::in_file_of(member->second, agreed);
    if (noted == nullptr || noted->has_client_tls != static_cast<bool>(listener->tls)) continue;
    const auto address = config::parse_address(noted->client_address);
    if (!address.ok()) continue;
    // An operator who advertises a loopback address knows that the clients can use it.
    found.has_loopback =
        found.has_loopback || (!pool.advertise && config::is_loopback(address.value()));
    relay::ClusterNode& node =
        session.name == cluster.member ? found.nodes.front() : found.nodes.emplace_back();
    node = {id, cluster_node_id(map, session.name), address.value().host, address.value().port};
  }
  return found;
}

}  // namespace quorate::control
