// PlanNeeds: what the steps of one command, or of a whole `quorate apply`, will need of the
// servers. Pure. ChangeApi collects the needs before the first step, and ServerCheck looks at the
// servers.
//
// A new kind of step that sends commands to a server must be added here.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backends/redis/requirements.h"
#include "proxy/config/settings.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/inspection/stored_data.h"
#include "proxy/control/migration/migration_routes.h"

namespace quorate::control {

struct ServerNeeds {
  std::string name{};
  std::set<redis::ServerTask> tasks{};
  bool is_new = false;         ///< the pool does not have the server yet
  bool has_keys = false;       ///< clients read keys there now
  bool gets_copies = false;    ///< in a migration
  bool may_skip_save = false;  ///< --no-save would spare it a save
  bool gets_lists = false;     ///< it is in the pool when the leases or the near cache change
};

struct PoolNeeds {
  LayoutChange change{};                         ///< from before the first step to after the last
  std::map<std::string, ServerNeeds> servers{};  ///< by address
  std::vector<MigrationRoutes> migrations{};
  std::string next_search_server{};  ///< if a migration brings the keys of searches there
  bool is_new = false;
  bool begins_to_compress_hashes = false;  ///< by the reload

  /// Returns true if the commands for some key may reach another server afterwards.
  bool moves_clients() const;
};

/// A server that must fit the pool which it has in `map`.
struct InspectedServer {
  std::shared_ptr<const cluster::ClusterMap> map;
  cluster::BackendSerial serial{};
  bool is_new = false;  ///< otherwise it begins to replicate, or gets a replica
};

struct PlanNeeds {
  std::map<std::string, PoolNeeds> pools{};
  std::vector<InspectedServer> inspected{};

  /// `before` is the map that the earlier steps leave.
  void add_step(const OperatorRequest& request, const OperatorCommand& command,
                const cluster::ClusterMap& before);
};

/// The state from which `quorate apply` begins.
struct ApplyStart {
  cluster::ClusterMap map;
  std::string member;  ///< this proxy's name
  config::Settings running;
  config::Settings next;  ///< after the reload, if there is one
  bool reloads = false;
  /// The primaries of each pool with discovery.
  std::map<std::string, std::vector<std::string>> discovered{};
  std::vector<std::string> reloaded_members{};  ///< see ApplyContext
};

/// Returns the needs of the reload and of `steps`, or why a step would be refused.
OrMessage<PlanNeeds> needs_of_apply(const ApplyStart& start,
                                    const std::vector<OperatorRequest>& steps);

}  // namespace quorate::control
