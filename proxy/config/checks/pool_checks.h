// The cross-checks of one [pool.NAME]: timeouts, discovery, placement, ejection, backends, users.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_pool(const PoolSettings& pool, const TableFindings& table);

/// `is_alone` is true if the file describes a proxy without a cluster.
void check_probes(const PoolSettings& pool, const ClusterSettings& cluster,
                  const TableFindings& table, bool is_alone);

/// Reports any remaining reason why ring::Placement could not build the ring.
/// REQUIRES: no other check has found an error.
void check_ring_builds(const PoolSettings& pool, const TableFindings& table);

}  // namespace quorate::config
