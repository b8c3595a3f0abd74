// Makes a scenario from the options of a command line.
#pragma once

#include <string>

#include "proxy/cli/drill/drill_command.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

/// Adds the options to `scenario`, whose limits they override. A scenario without steps gets the
/// step that the verb and the targets name. Returns an error message, or an empty string.
std::string apply_options(const DrillOptions& options, drill::Scenario& scenario);

}  // namespace quorate::cli
