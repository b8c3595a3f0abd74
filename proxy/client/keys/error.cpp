#include "proxy/client/keys/error.h"

#include <fmt/format.h>

#include <cstddef>

namespace quorate::keys {

std::string printable(std::string_view bytes) {
  constexpr size_t kMaxShown = 200;
  std::string text;
  for (const char byte : bytes.substr(0, kMaxShown)) {
    if (byte >= ' ' && byte <= '~') {
      text += byte;
    } else {
      text += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
  }
  return bytes.size() > kMaxShown ? text + "..." : text;
}

std::string named_key(std::string_view key) { return "key \"" + printable(key) + "\""; }

}  // namespace quorate::keys
