// The commands that make a stream, with its ids, groups, consumers and pending entries. Pure.
#pragma once

#include "proxy/client/keys/input.h"
#include "proxy/client/keys/record.h"

namespace quorate::keys {

/// Appends the commands to `record`. `stream` is the reply to XINFO STREAM FULL, and is used up.
void add_stream_commands(Reply& stream, Record& record);

}  // namespace quorate::keys
