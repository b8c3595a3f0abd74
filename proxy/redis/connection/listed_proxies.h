// What cluster clients and Sentinel clients share: which of them learn of the other proxies, and
// when clients must leave this one.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// The address at which the client can connect to this proxy again.
struct OwnAddress {
  std::string host;  ///< empty means the host that the client already uses, as in Redis
  uint16_t port = 0;
};
OwnAddress own_address(const Session& session);

/// Returns false if the addresses are loopback, and the client is on another machine.
bool reaches_nodes(const Session& session, const relay::ClusterNodes& nodes);
/// Returns true if the client has come to the listener that the pool's list of proxies names.
bool is_at_listed_address(const Session& session, const PoolPlan& pool);
/// Returns nullptr unless the client's port answers as a Sentinel. `pool` has that port.
const relay::SentinelPlan* sentinel_of(const Session& session, const PoolPlan& pool);
/// Returns the proxy whose replica this one is, or nullptr. A data port shows a replica only with
/// emulate_sentinel and without a Sentinel port.
const relay::ClusterNode* emulated_primary(const Session& session, const PoolPlan& pool);

/// Closes the clients at the listed address when this proxy becomes impaired, as Sentinel does at a
/// former primary. Most clients ask for the primary again only after a lost connection.
class ImpairedProxyCloser final : public Receiver {
 public:
  explicit ImpairedProxyCloser(Core& relay) : Receiver(relay.receivers), relay_(relay) {}
  void on_plan() override;

 private:
  Core& relay_;
  std::set<cluster::PoolId> impaired_;
};

}  // namespace quorate::redis
