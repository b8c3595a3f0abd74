// The connections of a drill. "QUORATE DRILL secret" makes a connection the drill's own. It then
// needs no password, and may send only the canaries' few commands, with keys that begin with
// "~q:d:". While a drill runs, no other connection may name such a key.
#pragma once

#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"

namespace quorate::redis {

inline constexpr std::string_view kOnlyCanaryCommands =
    "NOPERM a drill's connection may only write, read and delete one key of the drill";

/// Returns nothing unless the command is QUORATE DRILL with one argument. A wrong secret closes the
/// connection.
Stop log_in_to_drill(Core& relay, OwnReplies& replies, Session& session, Arguments arguments);

/// Returns true if a connection of the drill may send the command.
bool is_canary_command(const Command& command);

/// Returns true if a canary's read must go to a primary: a replica that lags must not look like a
/// lost write. The canaries spell these reads in lower case.
bool is_check_of_canary(const Command& command);

}  // namespace quorate::redis
