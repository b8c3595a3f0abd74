// The cross-checks of a pool's `consistency`. The guarantees of a quorum pool depend on every
// condition here, so all findings are errors.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// `is_alone` is true if the file shows for certain that this proxy is not a cluster member.
void check_consistency(const PoolSettings& pool, Scope scope, const TableFindings& table,
                       bool is_alone);

}  // namespace quorate::config
