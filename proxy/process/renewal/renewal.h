// Decides which of the changed certificates and secret files a proxy loads without a reload.
// Called by FileWatcher, on its thread.
#pragma once

#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/process/renewal/sources.h"

namespace quorate::process {

struct Renewal {
  ConfigSources sources;                ///< with the new files that can be used
  std::vector<std::string> problems{};  ///< why the others cannot; they show no secret
};

/// Tries all changed files together. If that fails, it tries the files of each TLS profile, and
/// each secret file, so that one bad file does not keep the others out.
Renewal plan_renewal(const ConfigSources& running, const SourceFiles& fresh,
                     const cluster::ClusterMap& map, const config::Environment& environment);

}  // namespace quorate::process
