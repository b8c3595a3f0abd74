// The cross-checks: they find values that are valid alone but wrong or useless together. An error
// rejects the file; a warning does not.
//
// meaning.cpp has the checks that span several tables. pool_checks.h, replication_checks.h and
// cluster_checks.h each look at one table.
#pragma once

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/places.h"
#include "proxy/config/settings.h"

namespace quorate::config {

void check_meaning(const Settings& settings, const Places& places, Findings& findings);

}  // namespace quorate::config
