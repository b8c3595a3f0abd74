#include "tests/simulation/partitions/client_view.h"

#include <algorithm>

namespace quorate::partition_simulation {
namespace {

const cluster::Pool& pool_in(const cluster::ClusterMap& map) { return map.pools.begin()->second; }

bool is_ejected(const cluster::ClusterMap& map, cluster::BackendSerial backend) {
  return map.backends.at(backend).state == cluster::BackendState::kEjected;
}

class ShardTruth final : public ClientView {
 public:
  explicit ShardTruth(const Network& network) : network_(network) {}

  /// A write needs the primary of the proxy's map, and an ack from each replica that it waits for.
  bool serves(const Proxy& proxy) const override {
    if (!proxy.is_alive() || proxy.map().pools.empty()) return false;
    const cluster::Shard& shard = pool_in(proxy.map()).shards.front();
    const auto works = [&](const cluster::ShardServer& server) {
      return runs(server) && network_.is_linked(proxy.node(), Network::node_of(server.backend));
    };
    return shard.is_open() && shard.since == newest().since && works(shard.primary) &&
           !is_ejected(proxy.map(), shard.primary.backend) &&
           std::ranges::all_of(shard.replicas, [&](const cluster::ShardReplica& one) {
             return one.stage == cluster::ReplicaStage::kJoining ||
                    (works(one.server) && network_.is_linked(kS1, kS2));
           });
  }

  bool reaches_enough_servers(const Proxy& proxy) const override {
    return std::ranges::all_of(std::array{kS1, kS2}, [&](Node server) {
      return network_.servers.at(server - kS1)->process() == 0 ||
             network_.is_linked(proxy.node(), server);
    });
  }

  bool has_all_copies() const override {
    return runs(newest().primary) && std::ranges::any_of(newest().replicas, [&](const auto& one) {
             return one.stage == cluster::ReplicaStage::kInSync && runs(one.server);
           });
  }

  bool has_lost_keys() const override {
    const cluster::ShardServer& primary = newest().primary;
    return runs(primary) &&
           !network_.server(primary.backend).elements()[shard_simulation::kOriginalKeys];
  }

 private:
  const cluster::Shard& newest() const { return pool_in(network_.newest_map()).shards.front(); }
  bool runs(const cluster::ShardServer& named) const {
    const Server& server = network_.server(named.backend);
    return server.process() != 0 && server.run_id() == named.run_id;
  }

  const Network& network_;
};

class QuorumTruth final : public ClientView {
 public:
  explicit QuorumTruth(const Network& network) : network_(network) {}

  /// A read needs a quorum of the servers. A write needs the slot's owner, and a quorum there.
  bool serves(const Proxy& proxy) const override {
    if (!proxy.is_alive() || proxy.map().pools.empty() || !uses_quorum(proxy)) return false;
    return std::ranges::all_of(pool_in(proxy.map()).slots, [&](const cluster::SlotRun& run) {
      const auto session = proxy.map().sessions.find(run.owner);
      if (session == proxy.map().sessions.end()) return false;
      const Proxy& owner = *network_.proxies.at(raft::number(session->second.member) - 1);
      return owner.is_alive() && network_.is_linked(proxy.node(), owner.node()) &&
             uses_quorum(owner);
    });
  }

  bool reaches_enough_servers(const Proxy& proxy) const override {
    return std::ranges::count_if(network_.newest_map().backends,
                                 [&](const auto& one) { return reaches(proxy, one.first); }) >= 2;
  }

  bool has_all_copies() const override {
    const cluster::ClusterMap& map = network_.newest_map();
    return std::ranges::all_of(map.backends, [&](const auto& one) {
      return network_.server(one.first).process() != 0 && !is_ejected(map, one.first);
    });
  }

  bool has_lost_keys() const override { return false; }  // no scenario restarts a server

 private:
  bool reaches(const Proxy& proxy, cluster::BackendSerial backend) const {
    return network_.server(backend).process() != 0 &&
           network_.is_linked(proxy.node(), Network::node_of(backend));
  }
  bool uses_quorum(const Proxy& proxy) const {
    return std::ranges::count_if(proxy.map().backends, [&](const auto& one) {
             return reaches(proxy, one.first) && one.second.incarnation &&
                    !is_ejected(proxy.map(), one.first);
           }) >= 2;
  }

  const Network& network_;
};

}  // namespace

std::unique_ptr<ClientView> ClientView::of(const Network& network) {
  if (network.is_quorum) return std::make_unique<QuorumTruth>(network);
  return std::make_unique<ShardTruth>(network);
}

}  // namespace quorate::partition_simulation
