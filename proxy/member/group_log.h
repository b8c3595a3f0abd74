// Texts for operators: the group's events as log lines, and the outcome of a request.
#pragma once

#include <string>

#include "consensus/group/output.h"

namespace quorate::member {

/// Routine steps have level debug, and so has the history that a starting proxy replays.
void log_event(const group::Event& event, bool is_history);

/// Returns "done", or the reason for any other outcome.
std::string text_of(const group::Outcome& outcome);

}  // namespace quorate::member
