// Seed: a pool of the configuration file, as a change of the ClusterMap. A cluster applies a seed
// only if the pool is new. A proxy without a cluster applies it at every start and reload. Pure.
#pragma once

#include <optional>

#include "consensus/cluster/cluster_change.h"
#include "proxy/config/settings.h"

namespace quorate::control {

cluster::BackendSpec spec_of(const config::BackendSettings& backend);

/// Returns false for a pool with discovery, which is in no map, and for one that the Resolver
/// defines.
bool has_seed(const config::PoolSettings& pool);
/// Returns the pool's seed. It has the pool's probe settings only if this proxy may vote.
/// The seed lacks the entries that stand for the addresses of a DNS name
/// (control/discovery/dns_changes.h).
cluster::DefinePool seed_of(const config::PoolSettings& pool,
                            const config::ClusterSettings& cluster);

/// Returns why the cluster cannot adopt the file's pool `name` at its cluster version, or nullopt.
std::optional<std::string> wait_for_version(const config::Settings& settings, std::string_view name,
                                            const cluster::ClusterMap& map);

/// Returns why a quorum pool of the cluster cannot get the hash of the file, or nullopt.
std::optional<std::string> refusal_for_hash(const config::PoolSettings& pool,
                                            const cluster::PoolSpec& agreed);

/// Returns why a byzantine pool of the cluster cannot get the key of a file, or nullopt.
std::optional<std::string> refusal_for_mac_key(const cluster::PoolSpec& agreed,
                                               cluster::KeyId in_file);

/// Returns why the pools of `wanted` cannot replace those of `running`, or nullopt.
std::optional<std::string> refusal_for_reload(const config::Settings& running,
                                              const config::Settings& wanted,
                                              const cluster::ClusterMap& map);

/// Returns a warning if the backend gets none of its pool's passwords, because the file does not
/// cover its address. Otherwise returns nullopt.
std::optional<std::string> withheld_password(const config::Settings& settings,
                                             const std::string& pool_name, const std::string& name,
                                             const std::string& address);
/// Returns these warnings for all backends of the map.
std::vector<std::string> withheld_passwords(const config::Settings& settings,
                                            const cluster::ClusterMap& map);

}  // namespace quorate::control
