// Topology: the current cluster map, and the serving plan that was built from the map.
//
// The map names a backend by its serial, which all proxies share. The plan names a backend by its
// id, which is local to this process. Process changes the topology; its parts only read.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include "proxy/control/plan/canary_access.h"
#include "proxy/control/plan/plan_builder.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class Topology {
 public:
  /// Returns true if the plan must be rebuilt at once.
  bool set_map(std::shared_ptr<const cluster::ClusterMap> next);
  /// Returns true if the plan lacks first run_ids of pools without copies. A start brings one for
  /// each backend, and no command depends on them, so they wait for the next tick.
  bool is_plan_behind() const { return is_plan_behind_; }
  /// Returns true if the plan must be rebuilt, because a drill has begun or is over.
  bool renew_canary_pass(base::WallTime now);
  /// Returns true if the plan must be rebuilt, because the list has changed.
  bool set_proxies(const ProxyList& proxies) { return std::exchange(proxies_, proxies) != proxies; }
  /// Builds the next plan from the current map; see PlanBuilder::build().
  void build_plan(const config::Settings& settings,
                  const std::map<std::string, FoundServers>& found, cluster::SessionId session);

  void keep_backend_ids(std::map<std::string, cluster::BackendId> ids) {
    builder_.keep_backend_ids(std::move(ids));
  }

  /// The pools of the file that must not start, with the reason: see inspection/hidden_keys.h.
  void set_refused_pools(std::map<std::string, std::string> pools) {
    refused_pools_ = std::move(pools);
  }
  /// Refuses the released pools that `next` lacks, because Sentinels may manage their servers by
  /// now. Returns true if there was one.
  bool refuse_released_pools(const config::Settings& settings, const cluster::ClusterMap& next);
  const std::map<std::string, std::string>& refused_pools() const { return refused_pools_; }
  /// Returns the names of the pools in the map.
  std::set<std::string> started_pools() const;

  const cluster::ClusterMap& map() const { return *map_; }
  const std::shared_ptr<const cluster::ClusterMap>& shared_map() const { return map_; }
  /// REQUIRES: build_plan() was called.
  const relay::ServingPlan& plan() const { return *plan_; }
  const std::shared_ptr<const relay::ServingPlan>& shared_plan() const { return plan_; }
  /// Returns the plan with the pools that the file no longer has; see pool_registry.h.
  const std::shared_ptr<const relay::ServingPlan>& plan_for_workers() const {
    return builder_.plan_for_workers();
  }
  const PlanBuilder& builder() const { return builder_; }
  PoolRegistry& registry() { return builder_.registry(); }
  MinimumStages& minimum_stages() { return builder_.minimum_stages(); }

  /// Returns true if the map has a quorum pool.
  bool has_replicas() const;
  /// Returns nullptr if the plan has no such backend.
  const relay::BackendPlan* find_backend(cluster::BackendId id) const;
  std::optional<cluster::BackendId> backend_of(cluster::BackendSerial serial) const;
  /// Returns the backend's label for the log, or "?".
  std::string label_of(cluster::BackendId id) const;
  /// Returns the name of the backend's pool for the log, or "?".
  std::string pool_of(cluster::BackendId id) const;
  /// Returns the membership's standing, with at least the index of the map that is served. After a
  /// restart, the map from the disk can be ahead of the membership.
  member::MemberStatus member_status(const member::Membership& membership) const;

 private:
  PlanBuilder builder_;
  CanaryAccess canary_pass_;
  ProxyList proxies_;
  std::shared_ptr<const cluster::ClusterMap> map_ = std::make_shared<const cluster::ClusterMap>();
  std::shared_ptr<const relay::ServingPlan> plan_;
  std::unordered_map<cluster::BackendSerial, cluster::BackendId> ids_;  ///< of `plan_`
  std::map<std::string, std::string> refused_pools_;
  bool is_plan_behind_ = false;
};

}  // namespace quorate::control
