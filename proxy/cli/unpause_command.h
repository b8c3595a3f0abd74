// `quorate pool unpause`: ends a CLIENT PAUSE at one proxy. It uses the admin port, because a
// paused pool also holds back CLIENT UNPAUSE, as a Redis server does.
#pragma once

#include <iosfwd>
#include <string>

namespace quorate::cli {

struct UnpauseOptions {
  std::string admin = "127.0.0.1:9180";
  std::string pool;  ///< empty for all pools
};

/// Returns the exit code.
int run_unpause(const UnpauseOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
