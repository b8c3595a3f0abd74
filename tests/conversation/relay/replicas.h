// Replicas: the servers of a pool with quorum=yes. They answer handshakes and direct reads of
// strings from the states that a conversation gives them, so a conversation shows only the other
// requests.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/cluster/cluster_map.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::conversation {

class Replicas {
 public:
  /// Makes a pool of `count` admitted servers, each with all slots.
  explicit Replicas(uint32_t count);

  /// Returns `plain` as a quorum pool. This proxy has no session, so it only reads.
  std::shared_ptr<const relay::ServingPlan> plan_from(const relay::ServingPlan& plain) const;
  /// Gives one slot a new configuration.
  void reconfigure();
  /// Sets a key's meta and value on one server.
  void hold(uint32_t backend, std::string_view key, std::string_view meta, std::string_view value);

  /// Returns the replies to the part of the handshake that follows HELLO.
  static std::string greeting_replies();
  std::string replies_to(uint32_t backend, std::string_view requests) const;

 private:
  cluster::ClusterMap map_;
  std::map<std::pair<uint32_t, std::string>, std::string> strings_;
};

}  // namespace quorate::conversation
