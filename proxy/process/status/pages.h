// Formats the pages of the admin port: the status, the rings, the outcome of a change. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/config/settings.h"
#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/fleet/server_history.h"
#include "proxy/control/fleet/stats_messages.h"
#include "proxy/control/health/health.h"
#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/quorum/copy_alarms.h"
#include "proxy/control/workload/fleet_workload.h"
#include "proxy/member/membership.h"
#include "proxy/process/status/incident_pages.h"
#include "proxy/process/status/shard_pages.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::drill {
class DrillAgent;
}

namespace quorate::process {

/// The addresses at which a pool listens.
struct ListenTexts {
  std::vector<std::string> all;
  std::vector<std::string> with_tls;
};

struct StatusPage {
  const relay::ProcessFacts& facts;
  const config::Settings& settings;
  std::string phase;
  const relay::ServingPlan& plan;
  const cluster::ClusterMap& map;
  member::MemberStatus member_status;
  const control::Health& health;
  const control::CopyAlarms& copies;
  IncidentPages incidents;
  ShardPages shards;
  const drill::DrillAgent& drills;
  const std::vector<relay::WorkerReport>& reports;
  const control::RecentStats& recent;
  const control::FleetStats& fleet;
  const control::PoolDifferences& server_differences;
  control::CopyProgress copy_progress;
  const control::FleetWorkload& workload;
  std::map<cluster::PoolSerial, cluster::RebalanceStatus> rebalances;  ///< quorum pools only
  std::map<cluster::BackendSerial, std::string> refusals;  ///< reasons against admission
  std::map<cluster::PoolId, ListenTexts> listen;
  std::vector<std::string> differences;  ///< differences between the file and the map
  std::string config_file;
  bool shows_client_data = false;  ///< the reader has the token
  std::vector<std::string> overloaded_observers{};
  control::PolledServers servers{};

  std::string json() const;
};

/// Returns all data that is needed to place a key as this proxy does.
std::string ring_json(const cluster::ClusterMap& map);

/// Returns the cluster's line of /readyz?verbose. `known` is true if this proxy has an agreed map.
std::string cluster_line(const member::MemberStatus& member_status, bool known);
/// Returns a quorum pool's line of /readyz?verbose.
std::string slots_line(const std::string& pool, const cluster::RebalanceStatus& rebalance,
                       bool is_unready);

}  // namespace quorate::process
