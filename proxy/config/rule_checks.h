// The cross-checks of [[pool.NAME.rule]], which may involve two pools.
#pragma once

#include "proxy/config/settings.h"
#include "proxy/config/table_findings.h"

namespace quorate::config {

/// Checks the rules of `pool`, and that clients can reach the pool: by `listen`, or by a rule.
void check_rules(const Settings& settings, const PoolSettings& pool, const TableFindings& table);

}  // namespace quorate::config
