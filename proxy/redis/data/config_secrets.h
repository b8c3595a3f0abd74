// The passwords in a backend's reply to CONFIG GET, which no client may see.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace quorate::redis {

/// The values of the settings that belong to the proxy, by their names in lower case.
using OwnSettings = std::map<std::string, std::string>;

/// Returns `reply` with six stars in place of every password that is set. `reply` is one whole
/// reply to CONFIG GET, in RESP2 or RESP3. An error or a status line is returned as it is. Any
/// other reply that is not a list of names and values becomes an error. The values in `own`
/// replace those of the server.
std::string without_secrets(std::string_view reply, const OwnSettings& own = {});

}  // namespace quorate::redis
