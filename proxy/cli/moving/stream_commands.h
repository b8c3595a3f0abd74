// The commands that make a stream, with its ids, groups, consumers and pending entries. Pure.
#pragma once

#include "proxy/cli/moving/input.h"
#include "proxy/cli/moving/record.h"

namespace quorate::moving {

/// Appends the commands to `record`. `stream` is the reply to XINFO STREAM FULL, and is used up.
void add_stream_commands(Reply& stream, Record& record);

}  // namespace quorate::moving
