#include "proxy/config/twemproxy/yaml_passwords.h"

#include "proxy/config/parser/excerpt.h"

namespace quorate::config {
namespace {

// Returns the offset after the ':' of a password key, or npos. The ':' of an address does not
// count, because a digit follows it.
size_t password_on(std::string_view line) {
  for (size_t colon = line.find(':'); colon != std::string_view::npos;
       colon = line.find(':', colon + 1)) {
    const char next = colon + 1 < line.size() ? line[colon + 1] : ' ';
    if (next != ' ' && next != '\t' && next != '\r' && next != '"' && next != '\'') continue;
    const size_t key = line.find_last_of(" \t{,", colon == 0 ? 0 : colon - 1);
    const size_t begin = key == std::string_view::npos ? 0 : key + 1;
    if (begin < colon && looks_like_password(line.substr(begin, colon - begin))) return colon + 1;
  }
  return std::string_view::npos;
}

}  // namespace

std::string without_passwords(std::string_view yaml) {
  std::string shown;
  size_t inside =
      std::string_view::npos;  // the indentation of a password key whose value may continue
  while (true) {
    const size_t end = yaml.find('\n');
    const std::string_view line = yaml.substr(0, end);
    const size_t indentation = std::min(line.find_first_not_of(" \t\r"), line.size());
    const bool blank = indentation == line.size();
    if (!blank && inside != std::string_view::npos && indentation <= inside)
      inside = std::string_view::npos;
    if (inside != std::string_view::npos && !blank) {
      shown.append(line.substr(0, indentation)).append(kMask);
    } else if (const size_t value = password_on(line); value != std::string_view::npos) {
      inside = indentation;
      shown.append(line.substr(0, value)).append(1, ' ').append(kMask);
    } else {
      shown.append(line);
    }
    if (end == std::string_view::npos) return shown;
    shown += '\n';
    yaml.remove_prefix(end + 1);
  }
}

}  // namespace quorate::config
