// `quorate playground`: three proxies and nine servers on loopback, under a small checked load,
// with keys that kill them. All processes end with the playground.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

#include "consensus/base/time.h"

namespace quorate::cli {

struct PlaygroundOptions {
  std::string program;                   ///< argv[0], used in the commands to try
  std::string ready_file;                ///< written once everything answers; may be empty
  std::optional<base::Duration> length;  ///< counted from when everything answers
  bool tour = false;                     ///< the playground presses its keys itself
  bool leases = false;                   ///< the key l is pressed at the start
  bool json = false;                     ///< standard output gets only the addresses
};

/// Returns the exit code: kExitDeviated if an acknowledged write was lost.
int run_playground(const PlaygroundOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
