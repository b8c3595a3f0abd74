// hex_of() writes digests, keys and tokens as text.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace quorate::base {

/// Returns two lower-case hexadecimal digits for each byte.
inline std::string hex_of(std::span<const uint8_t> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const uint8_t byte : bytes) text += {kDigits[byte >> 4], kDigits[byte & 15]};
  return text;
}

}  // namespace quorate::base
