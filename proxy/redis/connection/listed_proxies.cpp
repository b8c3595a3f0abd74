#include "proxy/redis/connection/listed_proxies.h"

#include <algorithm>
#include <array>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

bool is_on_this_machine(const session::PeerAddress& peer) {
  constexpr std::array<uint8_t, 16> kLoopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
  constexpr std::array<uint8_t, 13> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 127};
  if (peer.ip_bytes == 0) return true;
  if (peer.ip_bytes == 4) return peer.ip[0] == 127;
  return std::ranges::equal(peer.ip, kLoopback) ||
         std::equal(kMapped.begin(), kMapped.end(), peer.ip.begin());
}

}  // namespace

OwnAddress own_address(const Session& session) {
  const std::string& text = session.local_address();
  const size_t colon = text.rfind(':');
  if (text.starts_with("unix:") || colon == std::string::npos) return {};
  std::string host = text.substr(0, colon);
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  if (host == "0.0.0.0" || host == "::" || host == "?") host.clear();
  return {.host = std::move(host),
          .port = base::parse_integer<uint16_t>(text.substr(colon + 1)).value_or(0)};
}

bool reaches_nodes(const Session& session, const relay::ClusterNodes& nodes) {
  return !nodes.has_loopback || is_on_this_machine(session.peer);
}

bool is_at_listed_address(const Session& session, const PoolPlan& pool) {
  return pool.cluster_nodes && !session.at_sentinel_port &&
         own_address(session).port == pool.cluster_nodes->listen_port &&
         reaches_nodes(session, *pool.cluster_nodes);
}

const relay::SentinelPlan* sentinel_of(const Session& session, const PoolPlan& pool) {
  if (!pool.sentinel) return nullptr;
  const relay::SentinelPlan& sentinel = *pool.sentinel;
  const bool answers = session.at_sentinel_port ? sentinel.has_own_port : sentinel.is_on_data_ports;
  return answers ? &sentinel : nullptr;
}

const relay::ClusterNode* emulated_primary(const Session& session, const PoolPlan& pool) {
  if (!pool.sentinel || pool.sentinel->has_own_port || !is_at_listed_address(session, pool))
    return nullptr;
  const relay::ClusterNodes& listed = *pool.cluster_nodes;
  return listed.primary != 0 ? &listed.nodes[listed.primary] : nullptr;
}

void ImpairedProxyCloser::on_plan() {
  const std::set<cluster::PoolId> before = std::exchange(impaired_, {});
  for (const auto& pool : relay_.pools.plan().pools) {
    if (pool == nullptr || !pool->cluster_nodes || !pool->cluster_nodes->is_impaired) continue;
    impaired_.insert(pool->id);
    if (before.contains(pool->id)) continue;
    relay_.clients.for_each([&](Session& session) {
      if (session.listener_pool == pool->id && !session.is_canary &&
          !session.has_sentinel_topics() && is_at_listed_address(session, *pool)) {
        relay_.clients.kill(session);
      }
    });
  }
}

}  // namespace quorate::redis
