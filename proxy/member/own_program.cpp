#include "proxy/member/own_program.h"

#include <algorithm>

#include "consensus/base/error.h"
#include "proxy/peer/connection.h"
#include "proxy/version.h"

namespace quorate::member {

cluster::Program own_program(const config::ClusterSettings& settings) {
  if (settings.max_cluster_version == 0) return {cluster::kNewestClusterVersion, kVersion};
  const auto limit =
      std::clamp<uint32_t>(settings.max_cluster_version, cluster::kOldestSupportedVersion,
                           cluster::kNewestClusterVersion);
  return {static_cast<cluster::ClusterVersion>(limit), kVersion};
}

std::optional<std::string> refused_as_too_old(std::string_view problem) {
  const auto why = base::detail_of(problem, base::ErrorKind::kRefusedByPeer);
  if (why && base::tells_of(*why, base::ErrorKind::kTooOld)) return std::string(*why);
  return std::nullopt;
}

}  // namespace quorate::member
