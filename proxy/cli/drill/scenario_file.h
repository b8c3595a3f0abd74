// Reads a drill file (docs/operating/drills.md describes it). The text may come from a kept report.
#pragma once

#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/parser/diagnostic.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

/// Returns the scenario, or all errors with their places. `file_name` only names the text.
base::Result<drill::Scenario, std::vector<config::Diagnostic>> read_scenario(
    std::string_view text, std::string_view file_name);

}  // namespace quorate::cli
