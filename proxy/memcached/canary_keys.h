// The connections of a drill in the text protocol. "quorate drill SECRET" makes a connection the
// drill's own. It then needs no password, and may use only keys that begin with "~q:d:". While a
// drill runs, no other connection may name such a key (relay::Backends::for_client_key).
#pragma once

#include <string_view>

#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

inline constexpr std::string_view kOnlyKeysOfDrill =
    "CLIENT_ERROR a drill's connection may only use the keys of the drill";

/// Returns false if `line`, with its line end, is not the drill's login. Otherwise answers it.
/// A wrong secret closes the connection.
bool log_in_to_drill(relay::Core& relay, TextReplies& replies, Session& session,
                     std::string_view line);

}  // namespace quorate::memcached
