#include "proxy/client/keys/error.h"

#include <cstddef>

#include "consensus/base/format.h"

namespace quorate::keys {

std::string printable(std::string_view bytes) {
  constexpr size_t kMaxShown = 200;
  return base::printable(bytes, kMaxShown);
}

std::string named_key(std::string_view key) { return "key \"" + printable(key) + "\""; }

}  // namespace quorate::keys
