// ClusterRoute: the way to the nodes of a Redis Cluster.
//
// It follows MOVED and ASK. After a failure it reads the slots again from another node, so it finds
// the replica that takes over.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "proxy/cli/drill/canary/route.h"

namespace quorate::canaries {

class ClusterRoute final : public Route {
 public:
  ClusterRoute(std::vector<config::Address> seeds, std::vector<HandshakeStep> handshake,
               base::Duration timeout);

  /// Reads the slots. Returns why that failed, or nullopt. Must be called first.
  std::optional<std::string> discover();

  Answer ask(const std::string& key, const std::vector<std::string>& commands) override;
  void maintain() override;
  void rediscover() override;
  uint32_t node_count() const override { return primary_count_; }
  uint32_t node_of(const std::string& key) const override;

 private:
  std::optional<std::string> read_slots();
  /// Returns false if `reply` is not the reply to CLUSTER SLOTS of a working cluster.
  bool take_slots(const config::Address& sender, const std::string& reply);
  /// Returns the node's index. REQUIRES: the mutex is held.
  uint16_t index_of(const config::Address& node);

  Connections connections_;
  // The primaries at the start. They spread the keys, and never change.
  uint32_t primary_count_ = 1;
  std::vector<uint16_t> first_primary_of_slot_;

  std::mutex mutex_;
  std::vector<config::Address> nodes_;  ///< all that were ever named; bounded
  std::vector<uint16_t> node_of_slot_;
  bool has_doubts_ = false;
  base::Instant next_look_{};
  size_t turn_ = 0;
};

}  // namespace quorate::canaries
