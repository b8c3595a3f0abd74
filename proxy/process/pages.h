// Formats the pages of the admin port: the status, the rings, the outcome of a change. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/config/settings.h"
#include "proxy/control/figures/recent.h"
#include "proxy/control/health.h"
#include "proxy/control/report.h"
#include "proxy/member/membership.h"
#include "proxy/process/account/account_pages.h"
#include "proxy/process/copy_alarms.h"
#include "proxy/process/listen_texts.h"
#include "proxy/process/operator_command.h"
#include "proxy/process/shard_pages.h"
#include "proxy/relay/process_facts.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::process {

class DrillWatch;

struct StatusPage {
  const relay::ProcessFacts& facts;
  const config::Settings& settings;
  std::string phase;
  const relay::ServingPlan& plan;
  const cluster::ClusterMap& map;
  member::Standing standing;
  const control::Health& health;
  const CopyAlarms& copies;
  AccountPages account;
  ShardPages shards;
  const DrillWatch& drills;
  const std::vector<control::WorkerReport>& reports;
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

/// `outcome`: "done" "planned" "invalid" "rejected" "no_leader" "busy" "unknown".
std::string outcome_json(const OperatorCommand& command, const std::string& outcome,
                         const std::string& text);
/// Returns the HTTP status and body for the outcome of a command.
std::pair<int, std::string> page_of(const OperatorCommand& command, const group::Outcome& outcome);

/// Returns the cluster's line of /readyz?verbose. `known` is true if this proxy has an agreed map.
std::string cluster_line(const member::Standing& standing, bool known);
/// Returns a replicated pool's line of /readyz?verbose.
std::string slots_line(const std::string& pool, const cluster::PoolMotion& motion, bool is_unready);

}  // namespace quorate::process
