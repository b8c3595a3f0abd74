// The subcommands of CLIENT that are newer than the built-in table. They change the state of a
// connection, and clients share the backend connections, so the proxy answers them itself.
//
// Their CommandSpec has the id of CLIENT, and so follows CLIENT's line in command_traits.inc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

enum class NewerClientCommand : uint8_t { kSetinfo, kNoTouch, kCapa, kImportSource };
inline constexpr size_t kNewerClientCommandCount = 4;

const CommandSpec& spec_of(NewerClientCommand command);
/// Returns the subcommand called `name`, such as "setinfo". Case is ignored.
std::optional<NewerClientCommand> find_newer_client_command(std::string_view name);
/// Returns the subcommand for a result of spec_of(), and nothing for any other CommandSpec.
std::optional<NewerClientCommand> as_newer_client_command(const CommandSpec& spec);

}  // namespace quorate::wire
