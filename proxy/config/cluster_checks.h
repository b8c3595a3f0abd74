// The cross-checks of [cluster]: election times, role, initial members, peer port and secrets.
#pragma once

#include "proxy/config/settings.h"
#include "proxy/config/table_findings.h"

namespace quorate::config {

void check_cluster(const Settings& settings, const TableFindings& table);

}  // namespace quorate::config
