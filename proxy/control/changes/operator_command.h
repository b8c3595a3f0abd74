// Plans an operator's command: resolves its names in the map and lists the requests to the group.
//
//   JSON ──► parse ──────────────► plan ──────► describe ────────► carry out
//            operator_request.h    this file    consequences.h     operator_steps.h
//
// The map may be out of date, so the group validates each step again. Pure.
#pragma once

#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/group/output.h"
#include "proxy/admin/command_replies.h"
#include "proxy/control/changes/operator_request.h"

namespace quorate::config {
struct Settings;
}

namespace quorate::control {

struct OperatorCommand {
  std::string text;                       ///< the change in one line
  std::vector<std::string> consequences;  ///< lines that the operator sees before confirming
  std::vector<std::string> traffic{};     ///< more such lines; see control/workload/prediction.h
  bool dry_run = false;
  std::vector<group::Request> steps;  ///< each step starts when the step before is done
  std::string moves_slots_of;         ///< the quorum pool whose slots will move, or empty
  admin::Awaits awaits;
  /// True if keys of a pool with replicas get other owners, where they are not found. The request
  /// must then say "no_migrate".
  bool hides_keys = false;
  bool stores_plaintext = false;  ///< under a prefix whose values were encrypted
  bool migrates = false;          ///< the last step begins a migration
  bool lacks_new_server = false;  ///< that migration waits for a server that does not answer
  std::string then;  ///< JSON of the command to send after the wait for slots or servers, or empty
  std::string pool;  ///< the backend's pool; empty if the command names no backend
  std::string removed_pool;             ///< the pool that the command removes, or empty
  std::vector<std::string> warnings{};  ///< the consequences that are also shown with --yes
};

/// Returns the plan, or an error for the operator. `returned` is ReplicaAdmission::returned().
base::Result<OperatorCommand, std::string> plan_operator_command(
    const OperatorRequest& request, const cluster::ClusterMap& map,
    const std::vector<cluster::ThawSlots::Returned>& returned);

/// Parses `json` and returns the result of plan_operator_command(). `settings` is the proxy's file.
base::Result<OperatorCommand, std::string> parse_operator_command(
    const std::string& json, const cluster::ClusterMap& map,
    const std::vector<cluster::ThawSlots::Returned>& returned = {},
    const config::Settings* settings = nullptr);

}  // namespace quorate::control
