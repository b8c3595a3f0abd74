// Compares a memcached reply with the request that it is taken to answer: its kind, and its key or
// opaque where it has one. Called by proxy/relay for every reply.
//
// `request` is one request as quorate sent it, or at least its command line or header and key.
// `reply` is a reply that a scanner has accepted, or the first piece of a large one.
#pragma once

#include <cstddef>
#include <cstring>
#include <string_view>

namespace quorate::wire {

/// Returns false if `reply` cannot be the answer to `request`, in the text or the meta protocol.
/// An error matches every request.
bool text_reply_matches(std::string_view request, std::string_view reply);

/// The same, but faster for get and set. REQUIRES: `reply` holds at most one value.
[[gnu::always_inline]] inline bool plain_text_reply_matches(std::string_view request,
                                                            std::string_view reply) {
  // memcmp of a constant size is a load and a comparison; starts_with() may stay a call.
  const bool has_verb = request.size() > 6;
  if (has_verb && std::memcmp(request.data(), "get ", 4) == 0) {
    const size_t key = request.size() - 6;  // without "get " and CR LF
    if (reply.size() == 5 && std::memcmp(reply.data(), "END\r", 4) == 0) return true;
    if (reply.size() > key + 6 && std::memcmp(reply.data(), "VALUE ", 6) == 0 &&
        reply[key + 6] == ' ' && std::memcmp(request.data() + 4, reply.data() + 6, key) == 0) {
      return true;
    }
  } else if (has_verb && std::memcmp(request.data(), "set ", 4) == 0 && reply.size() == 8 &&
             std::memcmp(reply.data(), "STORED\r\n", 8) == 0) {
    return true;
  }
  return text_reply_matches(request, reply);
}

/// Returns false if the opcode, the opaque or the key of `reply` differs from that of `request`.
bool binary_reply_matches(std::string_view request, std::string_view reply);

/// Removes the flag that begins with `letter` from the first line of a meta reply, by moving the
/// bytes before it. Returns how many bytes later the reply begins now; 0 if it has no such flag.
size_t remove_meta_flag(char* reply, size_t size, char letter);

/// Returns false for a topic of `stats` that memcached 1.6 does not have, and for those whose reply
/// shows keys as they are, line ends included. `topic` is all that follows the word "stats".
bool is_plain_stats_topic(std::string_view topic);

}  // namespace quorate::wire
