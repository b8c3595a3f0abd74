// The program of this process, as its peers and its operator see it
// (consensus/cluster/cluster_version.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_version.h"
#include "proxy/config/settings.h"

namespace quorate::member {

/// Returns this release, with its cluster version limited by max_cluster_version. A limit
/// below the oldest supported version counts as that version.
cluster::Program own_program(const config::ClusterSettings& settings);

/// Returns the reason if `problem`, the end of a connection, is a peer's refusal of this proxy as
/// too old. Otherwise returns nullopt.
std::optional<std::string> refused_as_too_old(std::string_view problem);

}  // namespace quorate::member
