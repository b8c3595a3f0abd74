#include "proxy/redis/sentinel/sentinel_view.h"

#include <span>
#include <utility>

#include "proxy/redis/connection/listed_proxies.h"

namespace quorate::redis {

std::vector<relay::ClusterNode> SentinelView::replicas() const {
  std::vector<relay::ClusterNode> found;
  for (const relay::ClusterNode& proxy : proxies) {
    if (proxy.is_ready && &proxy != &master()) found.push_back(proxy);
  }
  return found;
}

bool shares_sentinel(const PoolPlan& listener, const PoolPlan& pool) {
  return listener.sentinel && pool.sentinel && pool.presence == relay::Presence::kServed &&
         listener.sentinel->user == pool.sentinel->user &&
         listener.sentinel->password == pool.sentinel->password;
}

SentinelView sentinel_view(Core& relay, const Session& session, const PoolPlan& pool) {
  const relay::ClusterNodes& listed = *pool.cluster_nodes;
  SentinelView view{pool.sentinel->master_name, listed.nodes, listed.primary};
  if (!reaches_nodes(session, listed))
    view = {view.name,
            {{.id = listed.nodes.front().id, .is_ready = listed.nodes.front().is_ready}}};
  for (relay::ClusterNode other : std::span(view.proxies).subspan(1)) {
    if (other.sentinel_port != 0) {
      other.host = other.sentinel_host;
      other.port = other.sentinel_port;
    } else if (session.at_sentinel_port) {
      continue;
    }
    view.other_sentinels.push_back(std::move(other));
  }
  relay::ClusterNode& self = view.proxies.front();
  if (self.id.empty()) self.id = relay.facts.run_id;
  if (!self.host.empty()) return view;
  self.host = listed.listen_host;
  if (self.host.empty() && relay.local_ip_of != nullptr) self.host = relay.local_ip_of(session);
  if (self.host.empty()) self.host = "localhost";  // the client has come to a unix socket
  self.port = listed.listen_port != 0 ? listed.listen_port : own_address(session).port;
  return view;
}

}  // namespace quorate::redis
