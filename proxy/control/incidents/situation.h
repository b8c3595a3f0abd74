// Situation: all that assess() looks at, and the findings that it returns. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/problem.h"
#include "consensus/cluster/cluster_map.h"
#include "consensus/group/connectivity.h"
#include "proxy/control/faults/fault_targets.h"
#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/fleet/server_history.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/incidents/error_rate_monitor.h"
#include "proxy/control/incidents/incident.h"
#include "proxy/control/incidents/worker_symptoms.h"
#include "proxy/control/workload/conflicts.h"
#include "proxy/relay/shared/kept_deletes.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// This proxy's place in its cluster; see member::MemberStatus.
struct ClusterCondition {
  bool is_alone = true;
  bool has_leader = true;
  bool is_removed = false;
  bool is_disk_stalled = false;
  std::string self{};
  std::string leader{};
  std::string stopped{};
  std::string outdated{};
  std::optional<base::Error> problem{};  ///< see member::MemberStatus
  std::map<std::string, std::string> voter_problems{};
  /// The members to which this proxy has no connection, by name, with the reason.
  std::map<std::string, std::string> unreached{};
  group::Connectivity connectivity{};
  uint64_t leader_seen_ms = 0;  ///< the last time at which this proxy had a leader, or 0
};

struct Situation {
  const cluster::ClusterMap& map;
  const relay::ServingPlan& plan;
  const BackendTracker& backends;
  const WorkerSymptoms& workers;
  const ErrorRateMonitor& failures;
  ClusterCondition cluster{};
  /// By pool: why the map does not have the pool, or why its discovery fails.
  std::map<std::string, std::string> pool_problems{};
  std::map<std::string, std::string> dns_problems{};  ///< by pool: why it does not follow DNS
  std::set<std::string> refused_pools{};  ///< those that would hide keys at their first start
  std::vector<std::string> drift{};       ///< one line for each difference from the file
  std::vector<std::string> expired_certificates{};
  std::vector<std::string> renewal_problems{};
  std::vector<cluster::BusyScripts> busy_scripts{};
  std::vector<relay::KeptDeletes::Summary> kept_deletes{};
  std::map<std::string, base::Problem> locked_keys{};    ///< by pool: why a key stays locked
  std::map<std::string, base::Problem> copy_failures{};  ///< by pool: one of them
  std::set<std::string> dns_pools{};                     ///< those with `resolve = "all"`
  std::set<cluster::PoolId> unacked_pools{};             ///< see ProcessFacts::pool_unacked
  /// By Migration::epoch and Rollout::epoch: when this proxy has first seen it.
  std::map<uint64_t, uint64_t> epoch_seen_ms{};
  std::map<cluster::BackendId, ConnectionUse> connections{};  ///< none at an observer
  std::vector<SlowPool> slow_pools{};                         ///< at this proxy
  std::optional<SlowProxy> slow_proxy{};
  std::map<std::string, std::vector<CommandUse>> repeated_refusals{};  ///< by pool
  bool is_overloaded = false;
  bool lacks_descriptors = false;
  FaultTargets injected{};
  std::string config_file{};
  std::string admin_option{};  ///< what a command needs to reach this proxy: "" or " --admin …"
  uint64_t now_ms = 0;

  /// Returns what a command needs to reach a pool at this proxy: " -p cache --admin …".
  std::string pool_options(const std::string& pool) const { return " -p " + pool + admin_option; }
};

/// How soon a finding may go into the log.
enum class Certainty : uint8_t {
  kAgreed,   ///< the cluster has decided it
  kSeen,     ///< this proxy has seen a failure, which may pass at once
  kPassing,  ///< the state is also part of each start, election or takeover
};

struct Finding {
  Incident incident;  ///< `since_ms` is the time of the latest cause, or 0
  Certainty certainty = Certainty::kSeen;
  /// True if a worse incident says all about it. It then keeps an incident open, but begins none.
  bool is_covered = false;
  /// The last failed command, if the finding is kept for a while after it; otherwise 0.
  uint64_t last_sign_ms = 0;
};

/// The share of a pool's keys that each node of its ring has, from 0 to 1.
struct SampledRing {
  uint64_t epoch = 0;
  std::vector<double> shares;
};
/// The caller of assess() keeps these, so that a ring is sampled only once.
using KeyShares = std::map<cluster::PoolId, SampledRing>;

/// Returns everything that is wrong now.
std::vector<Finding> assess(const Situation& situation, KeyShares& shares);

}  // namespace quorate::control
