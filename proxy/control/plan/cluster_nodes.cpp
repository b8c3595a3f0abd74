#include "proxy/control/plan/cluster_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "consensus/cluster/pool_access.h"
#include "consensus/ring/hash.h"
#include "proxy/config/address.h"

namespace quorate::control {

namespace {

/// Returns the first TCP listener that is not loopback, or else the first TCP listener.
const config::Address* listed_among(const std::vector<config::Address>& listeners) {
  const config::Address* loopback = nullptr;
  for (const config::Address& address : listeners) {
    if (address.is_unix() || address.port == 0) continue;
    if (!config::is_loopback(address)) return &address;
    if (loopback == nullptr) loopback = &address;
  }
  return loopback;
}

/// Returns nullptr if the pool lists no proxies.
const config::Address* cluster_listener(const config::PoolSettings& pool) {
  return pool.lists_proxies() ? listed_among(pool.listen) : nullptr;
}

/// A client uses TLS for all Sentinels or for none, so a port that differs is left out.
void add_sentinel_port(const config::PoolSettings& own, const cluster::FilePool& noted,
                       relay::ClusterNode& node) {
  const config::Address* listener =
      listed_among(own.has_sentinel_port() ? own.sentinel_listen : own.listen);
  const auto address = config::parse_address(noted.sentinel_address);
  if (listener == nullptr || !address.ok() ||
      noted.has_sentinel_tls != static_cast<bool>(listener->tls))
    return;
  node.sentinel_host = address.value().host;
  node.sentinel_port = address.value().port;
}

/// The id depends on the member's name, so it stays after a restart, as in Redis Cluster.
std::string cluster_node_id(const cluster::ClusterMap& map, const std::string& member) {
  const uint64_t hash = ring::hash_of(ring::HashKind::kXxh3, member);
  return fmt::format("{:016x}{:016x}{:08x}", hash, map.cluster.high,
                     static_cast<uint32_t>(map.cluster.low));
}

/// Returns the member's session if it may own slots of the pool, and otherwise 0.
cluster::SessionId owner_session(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                 cluster::MemberId member) {
  for (const auto& [id, session] : map.sessions) {
    if (session.member == member && cluster::may_own_slots(map, session, pool)) return id;
  }
  return {};
}

}  // namespace

std::optional<config::Address> advertised_address(const config::ClusterSettings& cluster,
                                                  const config::PoolSettings& pool) {
  const config::Address* listener = cluster_listener(pool);
  const std::optional<config::Address> peer = cluster.own_address();
  if (listener == nullptr || !peer || cluster.role == config::MemberRole::kObserver)
    return std::nullopt;
  config::Address address = pool.advertise.value_or(*listener);
  address.tls = listener->tls;
  if (config::is_wildcard_host(address)) address.host = peer->host;
  // On another machine, a loopback address leads to another proxy, or to none.
  if (!pool.advertise && config::is_loopback(address) && !config::is_loopback(*peer)) {
    return std::nullopt;
  }
  return address;
}

std::optional<config::Address> advertised_sentinel(const config::ClusterSettings& cluster,
                                                   const config::PoolSettings& pool) {
  const config::Address* listener = listed_among(pool.sentinel_listen);
  const std::optional<config::Address> data = advertised_address(cluster, pool);
  if (listener == nullptr || !data) return std::nullopt;
  config::Address address = pool.sentinel_advertise.value_or(*listener);
  address.tls = listener->tls;
  if (pool.sentinel_advertise) return address;
  if (config::is_loopback(address) && !config::is_loopback(*data)) return std::nullopt;
  if (pool.advertise || config::is_wildcard_host(address)) address.host = data->host;
  return address;
}

relay::ClusterNodes cluster_nodes_of(const config::ClusterSettings& cluster,
                                     const config::PoolSettings& pool,
                                     const cluster::ClusterMap& map, const ProxyList& proxies) {
  const auto listed = advertised_address(cluster, pool);
  const config::Address own = listed.value_or(pool.advertise.value_or(config::Address()));
  relay::ClusterNodes found{
      .nodes = {{.id = cluster.grouped() ? cluster_node_id(map, cluster.member) : "",
                 .host = own.host,
                 .port = own.port}}};
  const config::Address* listener = cluster_listener(pool);
  if (listener == nullptr) return found;
  if (!config::is_wildcard_host(*listener)) found.listen_host = listener->host;
  found.listen_port = listener->port;
  const cluster::Pool* agreed = map.find_pool(pool.name);
  found.shows_owners = pool.emulate_cluster && agreed != nullptr && agreed->spec.is_quorum() &&
                       agreed->spec.has_redis_cluster_slots();
  const auto own_rank = std::ranges::find(proxies.ready, cluster.member);
  const bool is_ready = own_rank != proxies.ready.end();
  auto best = is_ready && !listed ? proxies.ready.begin() : own_rank;
  for (const auto& [id, member] : map.members) {
    const auto noted = std::ranges::find(member.pools, pool.name, &cluster::FilePool::name);
    if (noted == member.pools.end() || noted->has_client_tls != static_cast<bool>(listener->tls))
      continue;
    const auto address = config::parse_address(noted->client_address);
    if (!address.ok()) continue;
    // An operator who advertises a loopback address knows that the clients can use it.
    found.has_loopback =
        found.has_loopback || (!pool.advertise && config::is_loopback(address.value()));
    const auto session =
        found.shows_owners ? owner_session(map, *agreed, id) : cluster::SessionId{};
    if (member.name == cluster.member) found.nodes.front().session = session;
    // The proxies behind one load balancer are one node.
    if (member.name == cluster.member || noted->client_address == own.text()) continue;
    const auto rank = std::ranges::find(proxies.ready, member.name);
    if (rank < best) {
      best = rank;
      found.primary = found.nodes.size();
    }
    found.nodes.push_back({session, cluster_node_id(map, member.name), address.value().host,
                           address.value().port, rank != proxies.ready.end()});
    add_sentinel_port(pool, *noted, found.nodes.back());
  }
  if (pool.has_sentinel_port()) found.nodes.front().is_ready = is_ready;
  if (found.nodes.size() > 1) {  // otherwise the clients have no better choice
    found.nodes.front().is_ready = is_ready;
    found.is_impaired = proxies.is_impaired;
  }
  return found;
}

}  // namespace quorate::control
