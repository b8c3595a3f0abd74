// PlanBuilder: builds the workers' ServingPlan from the group's ClusterMap and this proxy's own
// configuration (timeouts, limits, passwords).
//
// The builder gives pools and backends dense ids. A backend keeps its id, and so its connections,
// from plan to plan. The ids of a pool and its backends are used again after the pool has left
// (pool_registry.h). In a pool without copies, whose addresses may change all the time, a new
// backend may also get the id of one that left long ago (BackendPlan::reuses). The builder does no
// I/O.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/control/plan/found_servers.h"
#include "proxy/control/plan/id_allocator.h"
#include "proxy/control/plan/minimum_stages.h"
#include "proxy/control/plan/pool_registry.h"
#include "proxy/control/plan/ready_proxies.h"
#include "proxy/control/plan/trusted_rules.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the ids of the plan's backends, under names that are the same in every process.
std::map<std::string, cluster::BackendId> backend_ids_of(const relay::ServingPlan& plan);

/// Returns true for a quorum pool, and for a pool with shards.
inline bool has_copies(const cluster::Pool& pool) {
  return pool.spec.is_quorum() || !pool.shards.empty();
}

class PlanBuilder {
 public:
  /// Returns the next plan, which has every pool of the file. A pool that is not in the map, or has
  /// an empty ring, gets an unreachable placeholder backend, so its commands fail at once. A pool
  /// with discovery gets the servers that `found` lists under its name. Passwords come from the
  /// file (config/login.h). `session` is this process's session in the group.
  std::shared_ptr<const relay::ServingPlan> build(
      const config::Settings& settings, const cluster::ClusterMap& map,
      const std::map<std::string, FoundServers>& found = {}, cluster::SessionId session = {},
      const relay::DrillPlan& drill = {}, const ProxyList& proxies = {});
  /// Returns the last plan together with the pools that only the workers still know.
  const std::shared_ptr<const relay::ServingPlan>& plan_for_workers() const { return for_workers_; }
  /// Gives backends the ids that they have in another process. REQUIRES: no plan was built.
  void keep_backend_ids(std::map<std::string, cluster::BackendId> ids);
  PoolRegistry& registry() { return registry_; }
  MinimumStages& minimum_stages() { return minimum_stages_; }

 private:
  struct KnownBackend {
    cluster::BackendId id{};
    uint32_t reuses = 0;
    uint64_t last_plan = 0;
  };
  struct PoolIds {
    std::map<std::string, KnownBackend> known;  ///< by address, name and login
    std::vector<KnownBackend> spare;
  };

  /// Adds the pools that the file does not have.
  void add_others(relay::ServingPlan& plan, const config::Settings& settings,
                  const cluster::ClusterMap& map);
  std::shared_ptr<relay::PoolPlan> plan_for_peers(relay::ServingPlan& plan, cluster::PoolId id,
                                                  const PoolRegistry::Entry& entry,
                                                  const cluster::ClusterMap& map);
  /// Gives each entry of the registry its part of the plan.
  void remember(const relay::ServingPlan& plan);
  void forget(cluster::PoolId pool);
  /// Makes the ids of the backends that left the pool first available to its new backends.
  void free_old_ids(cluster::PoolId pool);
  const KnownBackend& backend_id(const relay::BackendPlan& backend, const std::string& name);
  cluster::BackendId add(relay::ServingPlan& plan, relay::BackendPlan backend,
                         const std::string& name);
  void place(relay::ServingPlan& plan, relay::PoolPlan& pool, const config::PoolSettings& from,
             const cluster::ClusterMap& map, const cluster::Pool& agreed);
  void add_placeholder_pool(relay::ServingPlan& plan, relay::PoolPlan& pool,
                            const config::PoolSettings& from);
  void place_found(relay::ServingPlan& plan, relay::PoolPlan& pool,
                   const config::PoolSettings& from, const FoundServers& found);
  cluster::BackendId add_found(relay::ServingPlan& plan, const relay::PoolPlan& pool,
                               const config::PoolSettings& from, const ServerAddress& address);
  void add_key_refuser(relay::ServingPlan& plan, relay::PoolPlan& pool);
  /// Looks up the pools that the rules of `pool` name, in the plan.
  void find_holders(relay::ServingPlan& plan, relay::PoolPlan& pool);

  uint64_t version_ = 0;
  bool is_in_cluster_ = false;
  bool is_observer_ = false;
  /// A pool's last ring, cached because rings are expensive to build. The cluster, the generation
  /// and the epoch together identify a ring.
  struct Placed {
    cluster::Nonce cluster;
    uint32_t generation = 0;
    uint64_t epoch = 0;
    ring::Placement placement;
    ring::Placement home_placement{};  ///< empty until place_homes() needs it
  };
  const ring::Placement& placement_of(cluster::PoolId pool, const cluster::ClusterMap& map,
                                      const cluster::PoolView& view);
  /// Sets PoolPlan::home_nodes and home_placement. REQUIRES: placement_of() has had this view.
  void place_homes(relay::PoolPlan& pool, const cluster::PoolView& view,
                   const std::map<cluster::BackendSerial, cluster::BackendId>& ids);

  /// The last servers of a pool with discovery. `epoch` counts their changes.
  struct PlacedFound {
    FoundServers found;
    uint64_t epoch = 0;
    ring::Placement placement;
  };

  std::map<cluster::PoolId, PlacedFound> placed_found_;
  std::map<cluster::PoolId, Placed> placed_;
  /// The last table of each pool that keeps replicas.
  std::map<cluster::PoolId, std::shared_ptr<const cluster::ReplicaTable>> replicas_;
  PoolRegistry registry_;
  MinimumStages minimum_stages_;
  TrustedRules trusted_rules_;
  std::map<cluster::PoolId, PoolIds> backend_ids_;
  /// During build(): the backends of the map, without the removed ones.
  std::map<cluster::PoolSerial, std::vector<const cluster::Backend*>> backends_by_pool_;
  IdAllocator free_backend_ids_;
  std::map<std::string, cluster::BackendId> kept_backend_ids_;  ///< until their backends appear
  std::shared_ptr<const relay::ServingPlan> for_workers_;
};

}  // namespace quorate::control
