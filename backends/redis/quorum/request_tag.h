// The tag of a forwarded write: "R" and the sender's request id, in 8 characters. The key's meta
// has it before the recorded reply, so that the sender can recognize its write after the owner's
// death (proxy/quorum/ownership/in_doubt_writes.h).
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::redis {

inline constexpr size_t kRequestTagBytes = 9;

/// Appends the tag for the low 48 bits of the id. It has no '|', which the scripts search for.
inline void append_request_tag(uint64_t request_id, std::string& out) {
  out.push_back('R');
  for (size_t i = 1; i < kRequestTagBytes; ++i, request_id >>= 6) {
    out.push_back(static_cast<char>('0' + (request_id & 63)));
  }
}

/// Returns acceptor::Meta::reply without its tag, if it has one.
inline std::string_view without_request_tag(std::string_view recorded) {
  return recorded.substr(recorded.starts_with('R') ? std::min(recorded.size(), kRequestTagBytes)
                                                   : 0);
}

}  // namespace quorate::redis
