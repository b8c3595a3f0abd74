// The names of keys, and the names and addresses of clients, are the clients' data. So the admin
// port shows them only with the token. The timeline and a drill's observations and report name the
// keys whose writes a failover has lost, and the clients that a drill has hit worst.
#pragma once

#include <string>

namespace quorate::admin {

/// Returns `json` without those names. Each list "keys" that had names becomes empty, and
/// "keys_hidden" is added beside it. Each "text" ends where it began to list keys. The clients
/// in a list "worst" keep only their stats, and the line "worst hit" names nobody.
std::string without_client_data(std::string json);

}  // namespace quorate::admin
