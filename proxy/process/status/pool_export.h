// Writes the pools that the cluster has agreed on in the form of the configuration file. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::process {

/// Returns the TOML of the pool `name`, or of all pools if `name` is empty. Returns nullopt if the
/// map has no such pool. The text has no local keys, such as `listen` and passwords. `settings`
/// only tells which backends come from DNS names.
std::optional<std::string> export_pools(const cluster::ClusterMap& map,
                                        const config::Settings& settings, std::string_view name);

}  // namespace quorate::process
