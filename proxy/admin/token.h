// The token that authorizes changes through the admin port. Each process writes a new token to a
// file that only its user can read. So `quorate reload` needs no setup, and a web page is refused.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/base/result.h"

namespace quorate::admin {

/// Returns a new token for the admin port `port`, or an error message. Writes the token file.
base::Result<std::string, std::string> create_token(uint16_t port);
/// Returns the token of the local proxy with the admin port `port`, or an error message.
base::Result<std::string, std::string> read_token(uint16_t port);
void remove_token(uint16_t port);

bool same_token(std::string_view given, std::string_view token);

}  // namespace quorate::admin
