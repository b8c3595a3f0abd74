// The name under which an operator's changes and drills are recorded.
#pragma once

#include <string>

namespace quorate::cli {

/// Returns user@host.
std::string operator_name();

}  // namespace quorate::cli
