// Checks that a memcached reply fits its request: the kind, and the key or opaque if the reply has
// one. The relay runs this check on every reply.
//
// `request` is one request as quorate sent it, or at least its command line or header and key.
// `reply` is a reply that a scanner has accepted, or the first piece of a large reply.
#pragma once

#include <cstddef>
#include <cstring>
#include <string_view>

namespace quorate::wire {

/// Returns false if `reply` cannot be the answer to `request`, in the text or the meta protocol.
/// An error matches every request.
bool text_reply_matches(std::string_view request, std::string_view reply);

/// A faster text_reply_matches() for get and set. REQUIRES: `reply` holds at most one value.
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

/// Returns true for the error of a get that has run out of memory. memcached 1.6 then discards all
/// replies that it has not sent yet, also those of earlier requests (proto_text.c).
inline bool may_replace_earlier_replies(std::string_view reply) {
  return reply == "SERVER_ERROR out of memory writing get response\r\n";
}

/// Returns false if the opcode, the opaque or the key of `reply` differs from that of `request`.
bool binary_reply_matches(std::string_view request, std::string_view reply);

/// Returns the reply's new start offset, or 0 if no flag begins with `letter`. Removes that flag
/// from the first line of a meta reply by shifting the preceding bytes over the flag.
size_t remove_meta_flag(char* reply, size_t size, char letter);

/// Returns false if memcached 1.6 does not have this `stats` topic, or if the reply may contain
/// extra line ends. They come from raw keys, or in "conns" from the bytes that memcached reads
/// behind a socket path of 26 bytes or more. `topic` is the text after the word "stats".
bool is_plain_stats_topic(std::string_view topic);

}  // namespace quorate::wire
