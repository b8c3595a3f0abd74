// Plans `quorate pool release`: what the cluster stops doing, and what each server gets back. Pure.
//
//   check the servers ─► ReleasePool(kReleasing) ─► change the servers ─► ReleasePool(kReleased)
//
// Between the two changes the map keeps the roles and the servers' own settings, and nothing alters
// them. So any proxy can repeat the command, and gets the same plan.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "backends/redis/command_names.h"
#include "consensus/failover/server_state.h"
#include "proxy/config/login.h"
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

struct ReleasedServer {
  config::Address address;  ///< with its TLS
  config::Login login;
  config::Address replicate_from;        ///< where the other servers reach this one
  std::vector<cluster::Origin> origins;  ///< a server with the mark of any other is left alone
  bool is_replica = false;
  std::optional<cluster::ServerLimits> own{};  ///< set if the cluster has changed these settings
  /// Set if another pool has the server, too. The keys of the other databases are then not touched.
  std::optional<uint32_t> only_database{};
  /// If it is set, the pool has only this database, and its marks in database 0.
  std::optional<uint32_t> db{};
};

struct ReleasedShard {
  std::vector<ReleasedServer> servers{};  ///< the primary comes first
  std::string primary_run_id{};
  uint32_t view = 0;
};

struct ReleasePlan {
  OperatorCommand command{};  ///< its step begins the release; it has none if the release is over
  cluster::Nonce cluster_id{};
  cluster::PoolSerial pool{};
  std::vector<ReleasedShard> shards{};  ///< in a pool without shards, one for each backend
  bool has_shards = false;              ///< false if the cluster has changed no setting
  redis::CommandNames names{};
  bool rewrites = true;  ///< CONFIG REWRITE
  bool force = false;    ///< a server that fails does not stop the release
};

/// The result of the check of the servers, or of their change.
struct ReleaseReport {
  struct Problem {
    std::string server;  ///< the address of a server that is not released
    std::string text;    ///< begins with that address
  };

  std::vector<Problem> problems{};
  std::vector<std::string> notes{};  ///< what is left for the operator to do
  bool is_late = false;              ///< the time was over before the last shard
};

OrMessage<ReleasePlan> plan_release(const OperatorRequest& request, const cluster::ClusterMap& map,
                                    const config::Settings& settings);

/// Returns why no server may be changed after this `check`, or nullopt.
std::optional<std::string> refusal_to_begin(const ReleasePlan& plan, const ReleaseReport& check);
/// Returns why the pool must not count as released after this `change`, or nullopt. --force excuses
/// only the servers that have failed the `check`, because the operator has seen only those.
std::optional<std::string> refusal_to_finish(const ReleaseReport& check,
                                             const ReleaseReport& change);

/// Returns why the release must leave the server as it is, or nullopt. The words continue its
/// address.
std::optional<std::string> refusal_to_release(const ReleasePlan& plan, const ReleasedServer& server,
                                              bool is_primary, const failover::ServerState& seen);

/// What the check has found at the primary of a shard.
struct CheckedPrimary {
  const failover::ServerState& seen;
  bool has_problem = false;
  bool may_replicate = true;  ///< this proxy's login has the rights of a replica
};
/// Returns why `replica` must not be linked to `primary`, or nullopt. A link replaces all data of
/// the replica, so that data must not be the only copy of anything. The words continue its address.
/// REQUIRES: the shard has a server.
std::optional<std::string> refusal_to_link(const ReleasedShard& shard,
                                           const failover::ServerState& replica,
                                           const CheckedPrimary& primary);

}  // namespace quorate::control
