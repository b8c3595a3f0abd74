// Finds the flags of a function in the RESP2 reply to FUNCTION LIST.
#pragma once

#include <string_view>

namespace quorate::wire {

/// Returns false if the function lacks the flag or does not exist, or if the reply is not a list of
/// libraries. Function names are compared without case, as in a server.
bool has_function_flag(std::string_view reply, std::string_view function, std::string_view flag);

}  // namespace quorate::wire
