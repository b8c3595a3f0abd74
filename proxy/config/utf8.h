// UTF-8 helpers that count code points, detect broken text and make text safe to print.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::config {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

/// Returns true for C0 and DEL.
constexpr bool is_control_character(char c) {
  return static_cast<unsigned char>(c) < 0x20 || c == 0x7F;
}

/// Returns the byte length of the first code point. Returns 0 if the text is empty or the sequence
/// is broken, overlong, a surrogate or beyond U+10FFFF (Unicode standard, table 3-7).
constexpr size_t code_point_length(std::string_view text) {
  const auto byte = [&](size_t i) { return static_cast<unsigned char>(text[i]); };
  if (text.empty()) return 0;
  const unsigned char lead = byte(0);
  if (lead < 0x80) return 1;
  const size_t length = lead < 0xC2 ? 0 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : lead < 0xF5 ? 4 : 0;
  if (length == 0 || length > text.size()) return 0;
  const unsigned char low = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  const unsigned char high = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  if (byte(1) < low || byte(1) > high) return 0;
  for (size_t i = 2; i < length; ++i) {
    if (byte(i) < 0x80 || byte(i) > 0xBF) return 0;
  }
  return length;
}

/// Returns the first code point of `text`, or 0 if it is invalid or missing.
constexpr uint32_t code_point(std::string_view text) {
  const size_t length = code_point_length(text);
  if (length == 0) return 0;
  const auto byte = [&](size_t i) {
    return static_cast<uint32_t>(static_cast<unsigned char>(text[i]));
  };
  if (length == 1) return byte(0);
  uint32_t point = byte(0) & (0xFFu >> (length + 1));
  for (size_t i = 1; i < length; ++i) point = point << 6 | (byte(i) & 0x3Fu);
  return point;
}

/// Returns `text` made safe for a terminal. A tab becomes a space. Other control characters (C0,
/// DEL, C1) and broken UTF-8 become U+FFFD.
std::string printable(std::string_view text);

}  // namespace quorate::config
