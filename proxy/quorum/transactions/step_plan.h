// Plans the steps that write (backends/redis/quorum/step.h), at the owner of their key. Pure.
#pragma once

#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/write_plan.h"

namespace quorate::quorum {

/// Works like redis::plan_write(). REQUIRES: the base is not locked, unless the step ends
/// locks.
void plan_step(const redis::QuorumCommand& command, const redis::BaseState& base,
               std::string_view read_reply, redis::Plan& out);

}  // namespace quorate::quorum
