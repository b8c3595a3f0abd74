// Parses JSON that came from a socket. The library copies and prints a value by recursion, so deep
// nesting would overflow the stack: such a text is refused before it is parsed.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace quorate::common {

/// Returns a discarded value if `text` is not JSON, has more than 32 levels, or has an object with
/// more than `max_fields`. `Json` is one of nlohmann's types. The ordered type needs quadratic
/// time for the fields of an object.
template <class Json>
Json parse_untrusted_json(std::string_view text, size_t max_fields = SIZE_MAX) {
  constexpr size_t kMaxLevels = 32;
  size_t level = 0;
  std::array<size_t, kMaxLevels + 1> fields{};  // by level
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      in_string = !in_string;
    } else if (in_string) {
      if (c == '\\') ++i;
    } else if (c == '[' || c == '{') {
      if (++level > kMaxLevels) return Json(Json::value_t::discarded);
      fields[level] = 0;
    } else if (c == ':') {
      if (++fields[level] > max_fields) return Json(Json::value_t::discarded);
    } else if ((c == ']' || c == '}') && level > 0) {
      --level;
    }
  }
  return Json::parse(text, nullptr, false);
}

}  // namespace quorate::common
