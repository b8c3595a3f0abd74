// Small text helpers over views: numbers parsed strictly, ASCII case folded without a locale.
#pragma once

#include <algorithm>
#include <charconv>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::base {

constexpr char ascii_lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
}

constexpr char ascii_upper(char c) {
  return c >= 'a' && c <= 'z' ? static_cast<char>(c & ~0x20) : c;
}

inline std::string lower(std::string_view text) {
  std::string folded(text);
  for (char& c : folded) c = ascii_lower(c);
  return folded;
}

constexpr bool equal_ignoring_case(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  for (size_t i = 0; i < a.size(); ++i) {
    if (ascii_lower(a[i]) != ascii_lower(b[i])) return false;
  }
  return true;
}

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
/// Returns true for A-Z, a-z, 0-9, '_' and '-': the characters of pool names and bare TOML keys.
constexpr bool is_name_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || is_digit(c) || c == '_' || c == '-';
}
/// Works like isspace() in the C locale.
constexpr bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

/// Returns true for "has 12 keys" and "has 9 keys".
inline bool differ_only_in_digits(std::string one, std::string other) {
  std::erase_if(one, is_digit);
  std::erase_if(other, is_digit);
  return one == other;
}

/// Returns the text up to the first `separator`, and removes both from `rest`.
constexpr std::string_view cut_at(std::string_view& rest, char separator) {
  const std::string_view part = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(rest.size(), part.size() + 1));
  return part;
}

template <std::integral T>
void append_number(std::string& out, T value, int base = 10) {
  char digits[72];
  out.append(digits, std::to_chars(digits, digits + sizeof digits, value, base).ptr);
}

/// Returns all of `text` as a decimal number, or nullopt. Rejects '+', blanks and overflow.
template <std::integral T>
std::optional<T> parse_integer(std::string_view text) {
  T value{};
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value, 10);
  if (error != std::errc{} || stop != end || text.empty()) return std::nullopt;
  return value;
}

}  // namespace quorate::base
