// CommandNames: the names under which a pool's servers know the commands that steer them, if their
// files have `rename-command`. Only quorate's own requests use these names.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/text.h"

namespace quorate::redis {

inline constexpr auto kRenamable =
    std::to_array<std::string_view>({"CONFIG", "REPLICAOF", "FAILOVER", "ACL", "CLIENT"});

inline bool may_be_renamed(std::string_view command) {
  return std::ranges::any_of(kRenamable,
                             [&](auto one) { return base::equal_ignoring_case(one, command); });
}

struct CommandNames {
  std::vector<std::string> lines;  ///< each is "COMMAND NEW-NAME"

  /// Returns the name under which the servers know `command`.
  std::string_view operator()(std::string_view command) const {
    for (std::string_view line : lines) {
      if (base::equal_ignoring_case(base::cut_at(line, ' '), command)) return line;
    }
    return command;
  }
};

}  // namespace quorate::redis
