// The notation of bytes in conversations: printable, with \r \n \t \\ \" \xHH, and long runs of one
// byte as {x*1000}.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/link/link.h"

namespace quorate::conversation {

std::string unescape(std::string_view text);
std::string escape(std::string_view bytes);

/// Returns the unescaped words of `text`. A word in double quotes may contain spaces.
std::vector<std::string> words_of(std::string_view text);

/// Returns a client's request: a RESP array of the words, or a memcached line with CR LF. A binary
/// request is written "OPCODE key=k value=v extras=\x.. opaque=n cas=n", with fields in any order.
std::string encode_request(link::Flavor flavor, std::string_view text);

/// Returns one line for each request that a backend received. An incomplete frame is shown raw.
std::vector<std::string> show_requests(link::Flavor flavor, std::string_view bytes);
std::vector<std::string> show_replies(link::Flavor flavor, std::string_view bytes);

/// Returns a backend's `count` replies to the handshake. The last reply has the server's version.
/// `client_id` is the server's id of the connection.
std::string greeting_replies(link::Flavor flavor, uint32_t count, uint64_t client_id,
                             std::string_view redis_version);
/// Encodes a feed message, such as "message x hello" or "subscribe x 1", as a RESP2 array.
std::string encode_message(std::string_view text);

}  // namespace quorate::conversation
