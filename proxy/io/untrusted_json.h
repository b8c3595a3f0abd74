// Parses JSON that came from a socket. The library copies and prints a value by recursion, so deep
// nesting would overflow the stack: such a text is refused before it is parsed.
#pragma once

#include <cstddef>
#include <string_view>

namespace quorate::io {

/// Returns a discarded value if `text` is not JSON or has more than 32 levels. `Json` is one of
/// nlohmann's types.
template <class Json>
Json parse_untrusted_json(std::string_view text) {
  constexpr size_t kMostLevels = 32;
  size_t level = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      in_string = !in_string;
    } else if (in_string) {
      if (c == '\\') ++i;
    } else if (c == '[' || c == '{') {
      if (++level > kMostLevels) return Json(Json::value_t::discarded);
    } else if ((c == ']' || c == '}') && level > 0) {
      --level;
    }
  }
  return Json::parse(text, nullptr, false);
}

}  // namespace quorate::io
