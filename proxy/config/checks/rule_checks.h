// The cross-checks of [[pool.NAME.rule]], which may involve two pools.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// Checks the rules of `pool`, and that clients can reach the pool: by `listen`, or by a rule.
void check_rules(const Settings& settings, Scope scope, const PoolSettings& pool,
                 const TableFindings& table);

}  // namespace quorate::config
