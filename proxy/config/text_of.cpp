#include "proxy/config/text_of.h"

#include <fmt/format.h>

#include "proxy/config/utf8.h"

namespace quorate::config {

std::string toml_string(std::string_view text) {
  std::string result = "\"";
  for (char c : text) {
    if (c == '"' || c == '\\') {
      result.append(1, '\\').append(1, c);
    } else if (is_control_character(c)) {
      result += fmt::format("\\u{:04X}", static_cast<int>(c));
    } else {
      result += c;
    }
  }
  return result + "\"";
}

std::string literal(std::string_view text) {
  std::string escaped;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text.substr(i).starts_with("${")) escaped += '$';
    escaped += text[i];
  }
  return toml_string(escaped);
}

std::string octal_text(FileMode mode) { return fmt::format("{:04o}", mode.bits); }

}  // namespace quorate::config
