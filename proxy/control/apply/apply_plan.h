// Plans `quorate apply`: the operator's commands that take the cluster from its map to a file, in a
// safe order. Each command is tried on a copy of the map, as the commands before it leave that map.
// So a plan that cannot be finished is refused before its first change. Pure.
//
// The plan depends only on the two definitions. That is why an interrupted `apply` goes on: the
// next plan begins where the map is.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/control/apply/drift.h"
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

/// What is known besides the file and the map.
struct ApplyContext {
  bool is_alone = false;           ///< the proxy is in no cluster
  std::string member{};            ///< the proxy's name
  std::set<std::string> served{};  ///< the pools of the file that the proxy runs with
  /// What a reload of the proxy would change. Empty unless the file is the proxy's own.
  std::vector<std::string> reload_lines{};
  bool no_migrate = false;
  std::string only_pool{};                   ///< if not empty, all other pools are left alone
  std::set<std::string> reloaded_members{};  ///< the other members that the reload includes
};

/// Servers of a pool that must be up, and in sync if they are replicas.
struct AwaitedServers {
  std::string pool{};
  std::set<std::string> addresses{};
};

inline constexpr const char* kReloadAction = "reload";

struct ApplyStep {
  OperatorRequest request{};  ///< only the first step can have kReloadAction
  std::string text{};
  std::vector<std::string> consequences{};
  std::string fingerprint{};  ///< of the map before the step
  AwaitedServers needs{};     ///< before the step
  bool changes_ring = false;  ///< keys get other owners; never in a quorum pool
  bool migrates = false;
  bool hides_keys = false;        ///< keys that clients find now will not be found
  bool stores_plaintext = false;  ///< under a prefix whose values were encrypted
  bool removes_pool = false;
  /// For a reload: the pools in which `pool reencrypt` must run before it.
  std::vector<std::string> rewrites_first{};
  /// True if the step is also valid for the present map, so that the proxy can check its servers.
  bool is_valid_now = false;
};

struct ApplyPlan {
  std::vector<ApplyStep> steps;
  std::string fingerprint;  ///< of the map after all steps; empty if the reload decides that
  std::vector<AwaitedServers> results;  ///< after all steps
};

/// Returns what `quorate diff` shows of the pools. A released pool takes no changes, and is left
/// out.
std::vector<Difference> differences_to_apply(const config::Settings& file,
                                             const cluster::ClusterMap& map,
                                             const ApplyContext& context);

/// Returns the name of a pool whose migration must end before a plan can be made.
std::optional<std::string> migrating_pool(const cluster::ClusterMap& map,
                                          const ApplyContext& context);

/// Returns the plan, or why there is none. Without a cluster, a reload replaces whole pools, and is
/// then the only step.
OrMessage<ApplyPlan> plan_apply(const config::Settings& file, const cluster::ClusterMap& map,
                                const ApplyContext& context);

/// Returns the command as an operator would type it.
std::string command_line_of(const OperatorRequest& request);

struct UnreadyServer {
  std::string text;
  std::string refusal{};    ///< why the cluster does not use the server, or empty
  bool is_copying = false;  ///< the server is being filled, which may take any time
};

/// Returns the first of the servers that is not ready.
std::optional<UnreadyServer> first_unready(const cluster::ClusterMap& map,
                                           const AwaitedServers& servers);

}  // namespace quorate::control
