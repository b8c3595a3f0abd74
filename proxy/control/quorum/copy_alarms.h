// CopyAlarms: reports problems with copying keys between replicas: failed copies, lost keys, and
// servers of different versions. Reads the workers' reports once a second. WorkerSymptoms reports
// problems of whole slots.
//
// Only the owner of a slot sees a copy fail. While the failure lasts, the owner sends notes to the
// other members, so that every proxy can show the failure. A note travels as a forward whose header
// is all zeros. A note gets no reply and changes no decision.
//
// Bounds: one version and one failure for each backend of the map. Pure. Called by
// QuorumController.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

class CopyAlarms {
 public:
  struct Loss {
    std::string pool;
    std::vector<std::string> keys;  ///< printable
    uint64_t unnamed = 0;           ///< number of lost keys that did not fit into `keys`
  };
  struct EventBatch {
    std::vector<cluster::BackendSerial> failing;  ///< to be logged; each at most once a minute
    std::vector<Loss> losses;                     ///< to be logged
    std::vector<std::string> notes;               ///< to be forwarded to every other member
  };

  /// Returns true if reports are due, and then false until on_reports().
  bool wants_reports(base::Instant now);
  EventBatch on_reports(const std::vector<relay::WorkerReport>& reports,
                        const relay::ServingPlan& plan, const cluster::ClusterMap& map,
                        base::Instant now);
  /// Returns false if `bytes`, which another member has forwarded, are not a note.
  bool take_note(std::string_view bytes, const cluster::ClusterMap& map);

  /// Returns why a copy fails at this backend, or nullopt.
  std::optional<base::Problem> failure_at(cluster::BackendSerial backend) const;
  /// Returns a failure at any server of the pool, if any. It may be the source of a resync.
  std::optional<base::Problem> failure_in(const cluster::ClusterMap& map,
                                          cluster::PoolSerial pool) const;
  /// Returns quorum::Alarms::locked_key of any member, by the name of the pool.
  std::map<std::string, base::Problem> locked_keys(const cluster::ClusterMap& map) const;
  /// Returns the warnings about `pool`, each a line such as "pool p: server versions differ: ...".
  std::vector<std::string> warnings(const cluster::ClusterMap& map,
                                    const cluster::Pool& pool) const;

 private:
  struct Server {
    std::string version;
    base::Problem failure;
    uint32_t reports_left = 0;  ///< reports until `failure` is cleared, unless repeated
    base::Instant next_log{};
  };

  struct LockedKey {
    base::Problem problem;
    uint32_t reports_left = 0;
  };

  void read_versions(const relay::WorkerReport& report, const relay::ServingPlan& plan);
  void read_losses(uint32_t worker, const relay::WorkerReport::Pool& pool, const std::string& name,
                   EventBatch& news);

  base::Instant next_reports_{};
  std::map<cluster::BackendSerial, Server> servers_;
  std::map<cluster::PoolSerial, LockedKey> locked_keys_;
  std::map<std::pair<uint32_t, cluster::PoolId>, uint64_t> logged_losses_;  ///< by worker and pool
};

}  // namespace quorate::control
