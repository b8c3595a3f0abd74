// Orphaned keys ("orphans"): keys on a server that does not own them. Quorum pools have none.
//
// A change of the ring moves no data, so the old owner keeps its copy of each key that moves. If a
// later change gives the key back to that server, clients read the old value again.
//
// This file decides which servers are searched and which keys are orphans. It is pure:
// io/orphan_sweep.h lists the keys and deletes them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/admin/command_replies.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// The keys that were seen on one server.
struct OrphanCount {
  uint64_t keys = 0;
  uint64_t orphans = 0;    ///< keys that the server does not own now
  uint64_t returning = 0;  ///< orphans that the server owns after the change
  uint64_t leaving = 0;    ///< keys that become orphans through the change
  uint64_t deleted = 0;
};

/// A server that some pool uses, or is about to use.
struct ServerInUse {
  /// nullptr if this proxy does not serve the pool.
  std::shared_ptr<const relay::BackendPlan> server;
  std::string pool;
  std::string run_id{};   ///< from the map; only without `server`
  bool has_keys = false;  ///< it has keys of the pool that is swept, also after the change
  std::string address{};  ///< from the map; only without `server`
};

/// Returns true if `plan` has `db = 0`, while the pool's migration was planned for all databases.
bool adds_db_to_migration(const cluster::ClusterMap& map, const relay::ServingPlan& plan,
                          const relay::PoolPlan& pool);

/// The situation in which an operator asks for a sweep.
struct SweepSituation {
  bool deletes = false;
  bool has_leader = false;  ///< false if the group is unreachable, so that the ring may be outdated
  bool is_busy = false;     ///< another sweep is under way
};

/// Returns the pool with this name, or why its sweep must not begin. An empty name stands for the
/// only pool. REQUIRES: `plan` was made from `map`.
base::Result<const relay::PoolPlan*, admin::SweepRefusal> pool_to_sweep(
    const std::string& name, const relay::ServingPlan& plan, const cluster::ClusterMap& map,
    SweepSituation situation);

/// Returns the servers of all pools that have the protocol of `pool`.
std::vector<ServerInUse> servers_in_use(cluster::PoolId pool, const relay::ServingPlan& now,
                                        const relay::ServingPlan& after,
                                        const cluster::ClusterMap& map);

/// Returns why nothing may be deleted on `server`, or nullopt: it is also one of `others`, or that
/// cannot be ruled out. `identify` returns a text that is the same for all addresses of a server,
/// or "" if the server gives none.
std::optional<std::string> refusal_by_alias(
    const relay::BackendPlan& server, const std::vector<ServerInUse>& others,
    cluster::Protocol protocol,
    const std::function<std::string(const relay::BackendPlan&)>& identify);
/// Returns why the server's mark forbids deletions, or nullopt.
std::optional<std::string> refusal_by_mark(const cluster::MarkCheck& check,
                                           const std::optional<cluster::DataMark>& mark);
/// Returns why a sample of the server's keys forbids deletions, or nullopt. A pool without replicas
/// has no marks, so only the keys show that servers have changed places.
std::optional<std::string> refusal_by_sample(const OrphanCount& sample, bool is_on_ring);

/// Finds the orphans on one server, for the current ring and for the ring after a change.
class OrphanFinder {
 public:
  using Plan = std::shared_ptr<const relay::ServingPlan>;

  /// Returns false for a quorum pool, and if the pool has discovery or places keys at random.
  static bool applies_to(const relay::PoolPlan& pool, const cluster::ClusterMap& map);
  /// Returns a finder for each server that the pool has in `after`, which may be `now`. Of a
  /// shard, only the servers that must be searched to count its keys, or else to delete them.
  /// REQUIRES: applies_to() the pool; both plans have it under this id; `now` was made from `map`.
  static std::vector<OrphanFinder> of_pool(cluster::PoolId pool, const Plan& now, const Plan& after,
                                           const cluster::ClusterMap& map, bool deletes = false);

  const relay::BackendPlan& server() const { return *server_; }
  bool is_on_ring() const;
  /// Returns why an apparent orphan may still be in use on this server, or nullopt if a sweep is
  /// safe. `run_id` is the server's run_id, or empty.
  std::optional<std::string> refusal(std::string_view run_id) const;
  /// Returns true if the pool's clients reach this Redis database, and no other backend names it.
  bool covers(uint32_t database) const;
  /// Returns which of the server's databases belong to the pool, as a line of a plan. Returns
  /// nullopt if only database 0 or the backend's `db` has keys. `sizes` are those of INFO.
  std::optional<std::string> describe_databases(const std::map<uint32_t, uint64_t>& sizes) const;
  /// Returns why no key may be moved or deleted, or nullopt: another program uses the server, and
  /// no `db` says which databases are the pool's. `clients` is CLIENT LIST, and may be hostile.
  std::optional<std::string> refusal_by_clients(std::string_view clients,
                                                const std::map<uint32_t, uint64_t>& sizes) const;
  /// Returns true if the key is an orphaned key now. Adds the key to `counts`.
  bool count(std::string_view key, OrphanCount& counts) const;

 private:
  /// A ring, with a flag for each node that is this server.
  struct Share {
    std::shared_ptr<const relay::PoolPlan> pool;
    std::vector<bool> is_own;
    bool has(std::string_view key) const;
  };

  OrphanFinder(std::shared_ptr<const relay::BackendPlan> backend, const Plan& now,
               const Plan& after, const cluster::ClusterMap& map);
  bool is(const relay::BackendPlan& other) const;
  Share share_in(const relay::ServingPlan& plan) const;

  std::shared_ptr<const relay::BackendPlan> server_;
  std::string address_;
  Share now_;
  Share after_;
  std::optional<std::string> refusal_;
  bool has_one_database_;
  std::set<uint32_t> other_databases_;
  std::set<std::string, std::less<>> other_run_ids_;
};

}  // namespace quorate::control
