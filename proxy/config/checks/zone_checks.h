// Warns of pools whose zones cannot keep the copies of a key apart.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// A pool within one zone gets no warning: nobody expects it to survive that zone.
void check_zones(const PoolSettings& pool, const TableFindings& table);

}  // namespace quorate::config
