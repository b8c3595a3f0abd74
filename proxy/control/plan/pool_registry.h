// PoolRegistry: the pools that have an id in this process, and what each of them is to the workers.
//
// A pool keeps its id, and so its connections, as long as it is the same pool: the same name,
// protocol and source of servers, and in a cluster the same replicas. Otherwise the old pool leaves
// and a new one gets another id. An id is free again when all workers have finished the pool's exit
// (relay/pool_exits.h).
//
// Every voter owns slots of every quorum pool of its cluster that needs no TLS. So it keeps
// such a pool for the other proxies, also if its own file lacks the pool.
//
// Pure. Called by PlanBuilder.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/control/plan/id_allocator.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class PoolRegistry {
 public:
  struct Entry {
    config::PoolSettings settings;  ///< from the last file that had the pool, or the defaults
    relay::Presence presence = relay::Presence::kServed;
    uint64_t exit = 0;  ///< PoolPlan::exit
    uint32_t finished_workers = 0;
    cluster::PoolSerial serial{};  ///< the last one that the cluster had for the pool, or 0
    bool has_replicas = false;     ///< the pool with that serial is a quorum pool
    /// The pool in the last plan. A pool that leaves is served from these copies.
    std::shared_ptr<const relay::PoolPlan> plan{};
    std::vector<std::shared_ptr<const relay::BackendPlan>> backends{};
  };

  /// Returns the id of each pool of the file, and decides on the presence of all other pools.
  /// REQUIRES: has_room_for(), if the file has changed.
  std::vector<cluster::PoolId> update(const config::Settings& settings,
                                      const cluster::ClusterMap& map);
  /// Returns true if all pools of the file would find an id.
  bool has_room_for(const config::Settings& settings) const;
  /// Returns true if this was the last worker, so that the pool is gone.
  bool on_exit_finished(cluster::PoolId pool, uint64_t exit, uint32_t workers);
  /// Returns the ids of the pools that are gone, and frees them. REQUIRES: a plan lacks them.
  std::vector<cluster::PoolId> free_ids();

  std::map<cluster::PoolId, Entry>& entries() { return entries_; }

 private:
  cluster::PoolId find_or_add(const config::PoolSettings& pool, const cluster::ClusterMap& map);
  std::optional<cluster::PoolId> add(const config::PoolSettings& pool);
  void set_presence(Entry& entry, relay::Presence presence);

  std::map<cluster::PoolId, Entry> entries_;
  IdAllocator ids_;
  std::vector<cluster::PoolId> gone_;
  uint64_t last_exit_ = 0;
};

}  // namespace quorate::control
