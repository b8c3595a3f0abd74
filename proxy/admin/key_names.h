// The names of keys are the clients' data, so the admin port shows them only with the token. The
// timeline, a testimony and a drill's report name the keys whose writes a failover has lost.
#pragma once

#include <string>

namespace quorate::admin {

/// Returns `json` without those names. Each list "keys" that had names becomes empty, and
/// "keys_hidden" is added beside it. Each "text" ends where it began to list keys.
std::string without_key_names(std::string json);

}  // namespace quorate::admin
