// Hash tags keep related keys on one backend: with the tag "{}", only the "1000" in
// "user:{1000}:name" is hashed. Twemproxy and Redis Cluster (always with "{}") use the same rule.
#pragma once

#include <cstddef>
#include <cstring>
#include <string_view>

namespace quorate::ring {

/// Returns the bytes between the first `open` and the next `close`, or the whole key if there are
/// no such bytes. `open` and `close` may be the same character.
inline std::string_view hashed_part(std::string_view key, char open, char close) {
  if (key.empty() || std::memchr(key.data(), open, key.size()) == nullptr) [[likely]]
    return key;
  const size_t opened = key.find(open);
  const size_t closed = key.find(close, opened + 1);
  if (closed == std::string_view::npos || closed == opened + 1) return key;
  return key.substr(opened + 1, closed - opened - 1);
}

}  // namespace quorate::ring
