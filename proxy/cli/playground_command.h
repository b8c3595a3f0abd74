// `quorate playground`: starts redis-server and memcached processes on loopback behind a proxy,
// runs sample commands, and prints commands to try. All processes end with the playground.
#pragma once

#include <iosfwd>
#include <string>

namespace quorate::cli {

struct PlaygroundOptions {
  std::string program;     ///< argv[0], used in the commands to try
  std::string ready_file;  ///< written once everything answers; may be empty
  bool json = false;
};

int run_playground(const PlaygroundOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
