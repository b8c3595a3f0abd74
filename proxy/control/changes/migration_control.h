// Plans the commands that change a running migration: "pool migration cancel", and "pool migration
// set" with "max_pause_ms". Called by plan_operator_command(). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/config/settings.h"
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

OrMessage<OperatorCommand> plan_migration_cancel(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map);
OrMessage<OperatorCommand> plan_max_pause(const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

/// Returns why a migration of the pool must not pause that long, or nullopt. Commands that wait for
/// busy_timeout fail. That setting is in the file, so only this proxy's value is checked.
std::optional<std::string> max_pause_refusal(const config::Settings& settings,
                                             const std::string& pool, uint32_t max_pause_ms);

}  // namespace quorate::control
