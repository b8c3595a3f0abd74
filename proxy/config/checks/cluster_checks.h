// The cross-checks of [cluster]: election times, role, initial members, peer port and secrets.
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_cluster(const Settings& settings, const TableFindings& table);

}  // namespace quorate::config
