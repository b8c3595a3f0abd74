#include "proxy/member/own_program.h"

#include <algorithm>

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

std::string refused_as_too_old(std::string_view problem) {
  const size_t at = problem.find(peer::kRefusedByPeer);
  if (at == std::string_view::npos) return {};
  const std::string_view why = problem.substr(at + peer::kRefusedByPeer.size());
  return why.find(cluster::kTooOld) == std::string_view::npos ? std::string() : std::string(why);
}

}  // namespace quorate::member
