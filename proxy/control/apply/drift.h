// Drift: the differences between the pools of a file and those of the cluster map. `quorate diff`,
// `quorate apply`, the reload and the incident `drift` all use this one comparison. Pure.
//
// Only definitions are compared. A failover, a drain or an ejection is no drift. A file lists the
// servers of a shard in any order, so a shard is known by its servers, unless the file names it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/config/settings.h"

namespace quorate::control {

/// A node of a pool's ring: a shard, or one backend.
struct PoolNode {
  std::string name;
  std::vector<cluster::BackendSpec> servers;  ///< at least one
  std::string shown_name{};                   ///< of a shard that the map has

  /// Returns nullptr if no server has this address.
  const cluster::BackendSpec* find(const std::string& address) const;
};

/// Returns false if the node's name comes from the address of one of its servers.
bool has_own_name(const PoolNode& node, ring::Distribution distribution);

/// The same node in the map and in the file. One of the two may be missing.
struct NodeMatch {
  std::optional<PoolNode> current;
  std::optional<PoolNode> wanted;
  bool is_renamed = false;  ///< the file gives the node another place on the ring
};

struct PoolComparison {
  cluster::PoolSpec current;
  cluster::PoolSpec wanted;
  bool has_shards = false;       ///< in the map or in the file
  std::vector<NodeMatch> nodes;  ///< in the file's order; then those that the file lacks
  /// True if the order decides about keys, and adding and removing cannot give the file's order.
  bool is_reordered = false;
  std::set<std::string> secrets{};  ///< the values of the file that no difference may show
  /// The node of the file for the keys that are not sharded, also if the file shards all keys.
  std::string default_shard{};
};

/// Compares one of the pools of `file` with the pool of that name in `map`.
PoolComparison compare_pool(const config::Settings& file, const config::PoolSettings& pool,
                            const cluster::ClusterMap& map, const cluster::Pool& agreed);

struct Difference {
  std::string pool;
  std::string key;   ///< such as "hash" or "backends"; empty for the pool
  std::string what;  ///< from the map to the file: "1 -> 2", "+ 10.0.0.4:6379"

  /// Returns a line like those of a reload: "pool.cache.backends: + 10.0.0.4:6379".
  std::string text() const;
};

std::vector<Difference> differences_in(const PoolComparison& pool);

/// Returns the differences between a running proxy's file and the map. A pool that the map lacks is
/// left out. So is a pool whose keys are migrating, one that was released, and one that only the
/// files of other members have.
std::vector<Difference> drift_of(const config::Settings& settings, const cluster::ClusterMap& map);

/// Returns the names of the members other than `self` whose files have the pool.
std::vector<std::string> other_members_with(const cluster::ClusterMap& map, const std::string& self,
                                            const std::string& pool);

/// Returns one warning for each difference, each pool that the map lacks, and each server that gets
/// no password.
std::vector<std::string> file_warnings(const config::Settings& settings,
                                       const cluster::ClusterMap& map);

/// Returns a hash of the definitions of all pools. It changes only with what a file can say.
std::string fingerprint_of(const cluster::ClusterMap& map);

}  // namespace quorate::control
