// The commands of a world, and their check against the last primary's data.
//
// Each write appends its own number to the list "log", and each reply is that list's length. So the
// list shows whether a write has run twice, was lost, or has overtaken another command of its
// client. The list "jobs" is for pops. An early read asks for an `async` key that its client writes
// only later.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/settlement/servers.h"

namespace quorate::settlement_simulation {

struct Call {
  enum class Kind : uint8_t { kOther, kRead, kWrite, kPush, kPop, kEarlyRead };

  Kind kind;
  uint64_t connection;
  std::optional<std::string> reply{};  ///< nothing if the connection has closed first

  bool is_unknown() const { return !reply || reply->starts_with("-INDETERMINATE"); }
};

/// Throws kit::Violation. A call's number is its index.
void check_history(const std::vector<Call>& calls, Lists lists);

}  // namespace quorate::settlement_simulation
