// ReplicaWatch: what the operator is told about the servers of replicated pools: versions that
// differ, copies that fail, keys that were lost. It reads the workers' reports once a second.
//
// Only the owner of a slot sees a copy fail. It sends a note to the other members for as long as
// the failure lasts, so that each of them can tell it. A note travels as a forward whose header is
// all zeros, and is not answered. Notes decide nothing.
//
// Bounds: one version and one failure for each backend of the map. Pure. Called by Process.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/control/report.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::process {

class ReplicaWatch {
 public:
  struct Loss {
    std::string pool;
    std::vector<std::string> keys;  ///< printable
    uint64_t unnamed = 0;           ///< further keys: there were too many at once
  };
  struct News {
    std::vector<cluster::BackendSerial> failing;  ///< to be logged; each at most once a minute
    std::vector<Loss> losses;                     ///< to be logged
    std::vector<std::string> notes;               ///< to be forwarded to every other member
  };

  /// Returns true if the workers are to be asked now; then false until on_reports().
  bool wants_reports(base::Instant now);
  News on_reports(const std::vector<control::WorkerReport>& reports, const relay::ServingPlan& plan,
                  const cluster::ClusterMap& map, base::Instant now);
  /// Returns false if the forward `bytes` of another member is not a note.
  bool take_note(std::string_view bytes, const cluster::ClusterMap& map);

  /// Returns a key and why its copy fails at this backend, or "".
  std::string failure_at(cluster::BackendSerial backend) const;
  /// Returns the warnings about `pool`, each a line such as "pool p: server versions differ: ...".
  std::vector<std::string> warnings(const cluster::ClusterMap& map,
                                    const cluster::Pool& pool) const;

 private:
  struct Server {
    std::string version;
    std::string failure;
    uint32_t reports_left = 0;  ///< until `failure` is over, unless it is repeated
    base::Instant next_log{};
  };

  void read_versions(const control::WorkerReport& report, const relay::ServingPlan& plan);
  void read_losses(uint32_t worker, const control::WorkerReport::Pool& pool,
                   const std::string& name, News& news);

  base::Instant next_reports_{};
  std::map<cluster::BackendSerial, Server> servers_;
  std::map<std::pair<uint32_t, cluster::PoolId>, uint64_t> logged_losses_;  ///< by worker and pool
};

}  // namespace quorate::process
