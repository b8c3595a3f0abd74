// The addresses of the playground: as commands for a person, and as JSON for a script.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "proxy/cli/playground/local_cluster.h"
#include "proxy/cli/playground/screen.h"

namespace quorate::cli::playground {

/// Returns commands that use the proxy of `zone`. `program` is the name of this program.
std::vector<Hint> hints_for(const LocalCluster& local_cluster, size_t zone,
                            const std::string& program);

/// REQUIRES: the local cluster has started.
std::string addresses_json(const LocalCluster& local_cluster);

}  // namespace quorate::cli::playground
