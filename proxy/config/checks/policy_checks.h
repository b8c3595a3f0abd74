// The cross-checks of a pool's compression, encryption, leases and near cache.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_policies(const Settings& settings, Scope scope, const PoolSettings& pool,
                    const TableFindings& table);

}  // namespace quorate::config
