// Proxy: the control thread of one proxy, with the production group or observer, shard controller,
// incidents and readiness. client_view.h stands for the workers.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "consensus/failover/failover.h"
#include "consensus/group/group.h"
#include "consensus/group/observer_core.h"
#include "proxy/control/health/outage.h"
#include "proxy/control/incidents/incident_debouncer.h"
#include "proxy/control/incidents/peer_incidents.h"
#include "proxy/control/plan/plan_builder.h"
#include "tests/simulation/partitions/scenario.h"
#include "tests/simulation/shards/server.h"

namespace quorate::partition_simulation {

using shard_simulation::Action;
using shard_simulation::Scheduler;
using shard_simulation::Server;

class Proxy;

/// What the proxies share.
struct Network {
  Scheduler& scheduler;
  bool is_quorum;
  config::Settings settings{};
  Scenario faults{};  ///< those that have begun
  base::Instant cut_at = base::kNever;
  std::vector<Server*> servers{};
  std::vector<Proxy*> proxies{};

  static Node node_of(cluster::BackendSerial backend) {
    return static_cast<Node>(kS1 + number(backend) - 1);
  }
  Server& server(cluster::BackendSerial backend) const { return *servers.at(number(backend) - 1); }
  const cluster::ClusterMap& newest_map() const;
  bool is_linked(Node one, Node other) const {
    return !faults.drops(one, other) && !faults.drops(other, one);
  }
};

class Proxy {
 public:
  Proxy(Network& network, Node node);

  void request(group::Request request, std::function<void(bool is_done)> done = {});

  Node node() const { return node_; }
  bool is_alive() const { return network_.faults.dies != node_; }
  bool leads() const { return failover_ != nullptr; }
  raft::Term term() const { return group_ ? group_->status().raft.term : 0; }
  const cluster::ClusterMap& map() const { return *map_; }
  const control::IncidentList& incidents() const { return debouncer_.incidents(); }
  const std::optional<std::string>& unready_reason() const { return readiness_.reason(); }

 private:
  /// Runs `event` at `to`, unless a fault loses it.
  void send(Node to, std::function<void(Proxy&)> event);
  /// Runs `event` here after `delay`, and carries out what follows from it.
  void after(base::Duration delay, Action event);
  void pump();
  void pump_group();
  void pump_observer();
  void adopt(std::shared_ptr<const cluster::ClusterMap> map);
  void probe(cluster::BackendSerial backend, uint64_t command);
  void probe_periodically();
  void control_shard();
  void run(const failover::ServerRequest& request);
  void assess();
  std::map<std::string, std::string> unreached_members() const;
  std::shared_ptr<const group::Connectivity> connectivity() const;
  base::Instant now() const { return network_.scheduler.now(); }
  uint64_t now_ms() const;

  Network& network_;
  Node node_;
  std::optional<group::Group> group_;
  std::optional<group::ObserverCore> core_;
  std::optional<Node> voter_;  ///< the other end of an observer's connection
  uint64_t connection_ = 0;    ///< the observer's newest connection
  std::map<Node, base::Instant> arrivals_;
  base::Instant wake_ = base::kNever;
  std::map<group::RequestId, std::function<void(bool)>> requests_;
  uint64_t last_request_ = 0;
  std::shared_ptr<const cluster::ClusterMap> map_ = std::make_shared<cluster::ClusterMap>();

  std::shared_ptr<failover::Failover> failover_;
  base::Instant controller_wake_ = base::kNever;
  std::map<cluster::BackendSerial, uint64_t> watched_;  ///< Server::touches() at the last WATCH

  std::map<cluster::BackendSerial, control::Outage> outages_;
  control::PlanBuilder builder_;
  std::shared_ptr<const relay::ServingPlan> plan_;
  control::BackendTracker backends_;
  control::KeyShares shares_;
  control::IncidentDebouncer debouncer_;
  control::ReadinessCheck readiness_;
};

}  // namespace quorate::partition_simulation
