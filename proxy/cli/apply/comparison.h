// Reads the two sides of `quorate diff` and `quorate apply`: the file, and the map and the running
// settings of a proxy on this host. Changes nothing. comparison.cpp also has run_diff().
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/apply_command.h"
#include "proxy/control/apply/apply_plan.h"

namespace quorate::cli {

struct FileAndCluster {
  std::string admin;  ///< one address
  config::Settings file;
  cluster::ClusterMap map;
  control::ApplyContext context;
  std::vector<std::string> needs_restart;     ///< the differences that only a new process ends
  std::vector<std::string> refusing_members;  ///< why they would not reload the shared file
  std::vector<std::string> notes;             ///< what neither command compares or changes
};

/// Fails if the proxy's map may be out of date.
OrExitCode<FileAndCluster> read_file_and_cluster(const ApplyOptions& options, std::ostream& err);
OrExitCode<cluster::ClusterMap> fetch_map(const std::string& admin, std::ostream& err);

}  // namespace quorate::cli
