// LimitReport: a client has run into a configured limit. The relay makes the report; the control
// thread writes it to the log.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quorate::relay {

struct LimitReport {
  std::string pool;
  std::string client;       ///< the client's address
  std::string_view limit;   ///< the key of quorate.toml; a literal
  std::string_view effect;  ///< the consequence for the client; a literal
  size_t held_bytes = 0;    ///< the memory that the proxy held for the client
};

}  // namespace quorate::relay
