// Formats the pages of the admin port: the status, the rings, the outcome of a change. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/config/settings.h"
#include "proxy/control/health/health.h"
#include "proxy/control/metrics/recent.h"
#include "proxy/control/quorum/copy_alarms.h"
#include "proxy/member/membership.h"
#include "proxy/process/status/account_pages.h"
#include "proxy/process/status/listen_texts.h"
#include "proxy/process/status/shard_pages.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::drill {
class DrillWatch;
}

namespace quorate::process {

struct StatusPage {
  const relay::ProcessFacts& facts;
  const config::Settings& settings;
  std::string phase;
  const relay::ServingPlan& plan;
  const cluster::ClusterMap& map;
  member::Standing standing;
  const control::Health& health;
  const control::CopyAlarms& copies;
  AccountPages account;
  ShardPages shards;
  const drill::DrillWatch& drills;
  const std::vector<relay::WorkerReport>& reports;
  const control::Recent& recent;
  std::map<cluster::PoolSerial, cluster::PoolMotion> motions;  ///< replicated pools only
  std::map<cluster::BackendSerial, std::string> objections;    ///< reasons against admission
  std::map<cluster::PoolId, ListenTexts> listen;
  std::vector<std::string> differences;  ///< differences between the file and the map
  std::string config_file;
  bool names_clients = false;  ///< the reader has the token

  std::string json() const;
};

/// Returns all data that is needed to place a key as this proxy does.
std::string ring_json(const cluster::ClusterMap& map);

/// Returns the cluster's line of /readyz?verbose. `known` is true if this proxy has an agreed map.
std::string cluster_line(const member::Standing& standing, bool known);
/// Returns a replicated pool's line of /readyz?verbose.
std::string slots_line(const std::string& pool, const cluster::PoolMotion& motion, bool is_unready);

}  // namespace quorate::process
