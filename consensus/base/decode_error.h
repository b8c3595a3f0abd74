// The reasons for which a decoder rejects its input.
#pragma once

#include <cstdint>

namespace quorate::base {

enum class DecodeError : uint8_t {
  kTruncated,       ///< the input ends too early, or bytes are left over
  kUnknownVersion,  ///< a format version that this program does not know
  kUnknownKind,     ///< a kind of message, entry or change that this program does not know
  kMalformed,       ///< an invalid value
};

constexpr const char* to_string(DecodeError error) {
  switch (error) {
    case DecodeError::kTruncated: return "truncated";
    case DecodeError::kUnknownVersion: return "unknown version";
    case DecodeError::kUnknownKind: return "unknown kind";
    case DecodeError::kMalformed: return "malformed";
  }
  return "?";
}

}  // namespace quorate::base
