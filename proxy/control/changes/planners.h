// The planners of the commands that have a file of their own. plan_operator_command() and the plan
// of `quorate apply` call them. A parameter `pool` is the pool that the request names. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/config/settings.h"
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

// shard_commands.cpp
/// Returns the plan of `backend <verb>`, or an error message. Returns nullopt if shards make no
/// difference to the request.
std::optional<OrMessage<OperatorCommand>> plan_shard_command(const std::string& verb,
                                                             const OperatorRequest& request,
                                                             const cluster::ClusterMap& map);
/// Plans `pool recover`. REQUIRES: the pool is a Redis pool of `async` or `all`.
OrMessage<OperatorCommand> plan_shard_recovery(const OperatorRequest& request,
                                               const cluster::ClusterMap& map,
                                               const cluster::Pool& pool);

// settings_commands.cpp
/// Returns true if the request is a `pool set` that changes how keys are placed.
bool sets_placement(const OperatorRequest& request);
OrMessage<OperatorCommand> plan_placement(const OperatorRequest& request,
                                          const cluster::ClusterMap& map,
                                          const cluster::Pool& pool);

OrMessage<OperatorCommand> plan_backend_settings(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map);

// prefix_commands.cpp
/// Adds the rule, or replaces the rule that has the same prefix.
OrMessage<OperatorCommand> plan_rule_addition(const OperatorRequest& request,
                                              const cluster::ClusterMap& map,
                                              const cluster::Pool& pool);
OrMessage<OperatorCommand> plan_rule_removal(const OperatorRequest& request,
                                             const cluster::ClusterMap& map,
                                             const cluster::Pool& pool);

// migration_plan.cpp
/// Returns true if the keys would migrate if the request changed the pool's ring.
bool migrates_keys(const OperatorRequest& request, const cluster::ClusterMap& map,
                   const cluster::Pool& pool);

/// Returns `command`, as a migration if it changes a ring whose keys migrate. Fails if it would
/// hide keys without the request's consent.
OrMessage<OperatorCommand> with_migration(OperatorCommand command, const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

/// Returns a command that cancels a migration, if the request removes the node that this adds.
std::optional<OperatorCommand> plan_removal_of_new_node(const OperatorRequest& request,
                                                        const cluster::ClusterMap& map);

OrMessage<OperatorCommand> plan_migration_cancel(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map,
                                                 const cluster::Pool& pool);
OrMessage<OperatorCommand> plan_migration_update(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map,
                                                 const cluster::Pool& pool);

/// Returns why a migration of the pool must not pause that long, or nullopt. Commands that wait for
/// busy_timeout fail. That setting is in the file, so only this proxy's value is checked.
std::optional<std::string> max_pause_refusal(const config::Settings& settings,
                                             const std::string& pool, uint32_t max_pause_ms);

// policy_commands.cpp
inline constexpr const char* kRolloutAction = "pool rollout";

/// The request has the stage and the key ids in `texts`: "compress" or "encrypt", and "keys". A
/// request that changes nothing has no step, unless it forces the running rollout to its end.
OrMessage<OperatorCommand> plan_rollout(const OperatorRequest& request,
                                        const cluster::ClusterMap& map);

// save_commands.cpp
inline constexpr const char* kSaveAction = "pool save";

OrMessage<OperatorCommand> plan_save(const OperatorRequest& request, const cluster::ClusterMap& map,
                                     const cluster::Pool& pool);
/// `command` removes `server`. If its files may have keys that no other disk has, the command only
/// makes the other servers save, and the removal follows afterwards.
void save_before_removal(OperatorCommand& command, const OperatorRequest& request,
                         const cluster::ClusterMap& map, const cluster::Backend& server);

// ramp_command.cpp
inline constexpr uint32_t kRampSteps = 10;

/// The request is that of "backend add", with a "step" from 1 to kRampSteps. A step may be
/// repeated. Step 0 is the plan of all steps, and changes nothing.
OrMessage<OperatorCommand> plan_ramp_step(const OperatorRequest& request,
                                          const cluster::ClusterMap& map,
                                          const cluster::Pool& pool);

}  // namespace quorate::control
