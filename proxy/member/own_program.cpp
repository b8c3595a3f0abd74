#include "proxy/member/own_program.h"

#include "proxy/peer/connection.h"
#include "proxy/version.h"

namespace quorate::member {

cluster::Program own_program(const config::ClusterSettings& settings) {
  const bool limited = settings.max_cluster_version != 0 &&
                       settings.max_cluster_version < cluster::kNewestClusterVersion;
  return {limited ? static_cast<cluster::ClusterVersion>(settings.max_cluster_version)
                  : cluster::kNewestClusterVersion,
          kVersion};
}

std::string refused_as_too_old(std::string_view problem) {
  const size_t at = problem.find(peer::kRefusedByPeer);
  if (at == std::string_view::npos) return {};
  const std::string_view why = problem.substr(at + peer::kRefusedByPeer.size());
  return why.find(cluster::kTooOld) == std::string_view::npos ? std::string() : std::string(why);
}

}  // namespace quorate::member
