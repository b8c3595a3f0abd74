// Plans the steps that write (backends/redis/quorum/step.h), at the owner of their key. Pure.
#pragma once

#include <string_view>

#include "backends/redis/quorum/quorum_command.h"

namespace quorate::quorum {

/// Works like QuorumCommand::plan(). REQUIRES: the base is not locked, unless the step ends
/// locks.
void plan_step(const redis::QuorumCommand& command, const redis::BaseState& base,
               std::string_view read_reply, redis::Plan& out);

}  // namespace quorate::quorum
