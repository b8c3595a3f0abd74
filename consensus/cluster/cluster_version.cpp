#include "consensus/cluster/cluster_version.h"

#include "consensus/base/error.h"

namespace quorate::cluster {

std::string to_string(const Program& program) {
  return "release " + program.release + " with cluster version " +
         std::to_string(program.cluster_version);
}

std::string too_old(const Program& program, ClusterVersion used) {
  return base::text_of(base::ErrorKind::kTooOld, {to_string(program)}) +
         ", which uses cluster version " + std::to_string(used) +
         ": upgrade quorate, or remove max_cluster_version from its file";
}

}  // namespace quorate::cluster
