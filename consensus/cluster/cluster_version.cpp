#include "consensus/cluster/cluster_version.h"

namespace quorate::cluster {

std::string to_string(const Program& program) {
  return "release " + program.release + " with cluster version " +
         std::to_string(program.cluster_version);
}

std::string too_old(const Program& program, ClusterVersion used) {
  return to_string(program) + std::string(kTooOld) + ", which uses cluster version " +
         std::to_string(used) + ": upgrade quorate, or remove max_cluster_version from its file";
}

}  // namespace quorate::cluster
