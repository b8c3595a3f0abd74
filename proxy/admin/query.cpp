#include "proxy/admin/query.h"

#include <algorithm>

#include "consensus/base/format.h"
#include "consensus/base/text.h"

namespace quorate::admin {

namespace {

std::optional<std::string> decoded_value(std::string text) {
  std::ranges::replace(text, '+', ' ');
  std::string value = base::percent_decoded(text);
  // Each correct %XX makes the text two bytes shorter.
  const auto escapes = static_cast<size_t>(std::ranges::count(text, '%'));
  if (value.size() + 2 * escapes != text.size()) return std::nullopt;
  return value;
}

}  // namespace

std::optional<std::string> query_value(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::string_view parameter = base::cut_at(query, '&');
    if (parameter.starts_with(name) && parameter.substr(name.size()).starts_with('=')) {
      return decoded_value(std::string(parameter.substr(name.size() + 1)));
    }
  }
  return std::nullopt;
}

}  // namespace quorate::admin
