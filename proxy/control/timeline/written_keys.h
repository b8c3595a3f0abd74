// Names the keys in a file of lost writes, for the timeline. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::control {

inline constexpr size_t kMaxWrittenKeys = 50;

/// Returns the first different keys of `commands`, as printable text of a bounded length. The
/// commands are RESP arrays of any origin, and may be cut off anywhere. The keys of a drill are
/// left out, so that they do not take the places of the clients' keys.
std::vector<std::string> written_keys(std::string_view commands);

}  // namespace quorate::control
