// The cross-checks of one [pool.NAME]: timeouts, discovery, placement, ejection, backends, users.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_pool(const PoolSettings& pool, const TableFindings& table);

/// Reports any remaining reason why ring::Placement could not build the ring.
/// REQUIRES: no other check has found an error.
void check_ring_builds(const PoolSettings& pool, const TableFindings& table);

}  // namespace quorate::config
