// Formats the admin port's reply to an operator's command.
#pragma once

#include <string>
#include <utility>

#include "consensus/group/output.h"
#include "proxy/control/changes/operator_command.h"

namespace quorate::control {

/// `outcome`: "done" "planned" "invalid" "rejected" "no_leader" "busy" "unknown" "unfinished".
std::string outcome_json(const OperatorCommand& command, const std::string& outcome,
                         const std::string& text);
/// Returns the HTTP status and body for the outcome of a command.
std::pair<int, std::string> page_of(const OperatorCommand& command, const group::Outcome& outcome);
/// Marks the reply to a command that has failed after its first step.
std::string as_partly_done(const std::string& json);

}  // namespace quorate::control
