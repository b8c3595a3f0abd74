// Describes the consequences of a change for the operator, by comparing the map before and after:
// keys that move, data that is copied, writes that are lost. Pure. Called by operator_command.cpp.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// Returns "moves 25.0 % of the keys …" for a pool without replicas, or nullopt if no key moves.
/// The share is estimated from a sample of keys.
std::optional<std::string> describe_moved_keys(const cluster::ClusterMap& before,
                                               const cluster::ClusterMap& after,
                                               cluster::PoolSerial pool);

/// Returns "copies 25.0 % of the data …" for a quorum pool of `before`, or nullopt if every
/// slot keeps its backends.
std::optional<std::string> describe_copies(const cluster::ClusterMap& before,
                                           const cluster::ClusterMap& after,
                                           const cluster::Pool& pool);

/// Returns a list such as "min_up from 1 to 2, …" for "pool set", or "" if no rule differs.
std::string describe_rule_changes(const cluster::PoolSpec& before, const cluster::PoolSpec& after);

/// Returns true if `pool` can become `none` only by way of PoolSpec::is_becoming_none.
bool has_replicas_to_release(const cluster::Pool& pool);
/// Returns what changes for the clients of `pool` when its consistency becomes `next`.
std::vector<std::string> describe_consistency(const cluster::ClusterMap& map,
                                              const cluster::Pool& pool, cluster::Consistency next);

/// Returns what AdoptServers changes in the pool.
std::vector<std::string> describe_adoption(const cluster::ClusterMap& before,
                                           const cluster::ClusterMap& after,
                                           cluster::PoolSerial pool);

struct RecoveryDescription {
  std::string text;                 ///< "recover 823 slots of …"
  std::vector<std::string> losses;  ///< one line for each kind of loss
};

/// Describes "pool recover", given the pool before and after ThawSlots.
RecoveryDescription describe_recovery(const cluster::Pool& before, const cluster::Pool& after);

}  // namespace quorate::control
