// The name, class and key of a Redis command, for relay::Meter and relay::Tracer.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "proxy/relay/shared/sample.h"
#include "proxy/relay/shared/slow_log.h"
#include "proxy/session/session.h"

namespace quorate::redis {

/// `arguments` may be empty, or only the first ones. `choice` selects one of several keys.
relay::CommandFacts facts_of_command(std::span<const std::string_view> arguments, uint64_t choice);

/// Returns the class of the command in `slot`. The result is exact for the session's last command.
link::CommandClass guess_command_class(const session::Session& session, uint32_t slot);

/// Returns what the slow log shows. `start` may be any bytes, and may end before or behind the end
/// of the command. A command that may have a password gets no arguments.
relay::CommandText text_of_command(std::string_view start);

}  // namespace quorate::redis
