// Formats the admin port's reply to an operator's command.
#pragma once

#include <string>
#include <utility>

#include "consensus/group/output.h"
#include "proxy/admin/command_replies.h"
#include "proxy/control/changes/operator_command.h"

namespace quorate::control {

std::string outcome_json(const OperatorCommand& command, admin::CommandOutcome outcome,
                         const std::string& text);
/// Returns the reply to a request that is invalid, and has changed nothing.
std::string invalid_json(const std::string& text);
/// Returns the HTTP status and body for the outcome of a command.
std::pair<int, std::string> page_of(const OperatorCommand& command, const group::Outcome& outcome);
/// Marks the reply to a command that has failed after its first step.
std::string as_partly_done(const std::string& json);

}  // namespace quorate::control
