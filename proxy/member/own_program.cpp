#include "proxy/member/own_program.h"

#include <algorithm>

#include "proxy/version.h"

namespace quorate::member {

cluster::Program own_program(const config::ClusterSettings& settings) {
  if (settings.max_cluster_version == 0) return {cluster::kNewestClusterVersion, kVersion};
  const auto limit =
      std::clamp<uint32_t>(settings.max_cluster_version, cluster::kOldestSupportedVersion,
                           cluster::kNewestClusterVersion);
  return {static_cast<cluster::ClusterVersion>(limit), kVersion};
}

}  // namespace quorate::member
