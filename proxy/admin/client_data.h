// The admin port shows client data (base::Problem) only with the token. The timeline, and a drill's
// observations and report, have it in these fields: "keys" (whose writes a failover has lost),
// "client" (who has sent a command), "worst" (whom a drill has hit) and "client_data".
#pragma once

#include <string>

namespace quorate::admin {

/// Returns `json` without client data. A list "keys" becomes empty, and "keys_hidden" is added
/// beside it. The clients in a list "worst" keep only their stats. The other fields give way to
/// "client_data_hidden".
std::string without_client_data(std::string json);

}  // namespace quorate::admin
