// The program of this process, as its peers and its operator see it
// (consensus/cluster/cluster_version.h).
#pragma once

#include "consensus/cluster/cluster_version.h"
#include "proxy/config/settings.h"

namespace quorate::member {

/// Returns this release, with its cluster version limited by max_cluster_version. A limit
/// below the oldest supported version counts as that version.
cluster::Program own_program(const config::ClusterSettings& settings);

}  // namespace quorate::member
