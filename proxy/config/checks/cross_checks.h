// The cross-checks: they find values that are valid alone but wrong or useless together. An error
// rejects the file; a warning does not.
//
// cross_checks.cpp has the checks that span several tables. table_checks.h has the others.
#pragma once

#include <string_view>

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// The text of one warning.
inline constexpr std::string_view kAdminIsOpen =
    "the admin address has no password: anyone who can connect to it sees the pools";

void run_cross_checks(const Settings& settings, Scope scope, const Locations& locations,
                      Findings& findings);

}  // namespace quorate::config
