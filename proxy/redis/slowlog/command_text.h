// Reads what the slow log shows of a Redis command. Called by relay::Tracer, through the dialect.
#pragma once

#include <string_view>

#include "proxy/relay/shared/slow_log.h"

namespace quorate::redis {

/// `start` may be any bytes, and may end before or behind the end of the command. A command that
/// may have a password gets no arguments.
relay::CommandText text_of_command(std::string_view start);

}  // namespace quorate::redis
