// The entry point of `quorate run`.
#pragma once

#include <string>
#include <vector>

namespace quorate::process {

struct RunOptions {
  std::string config_file;
  std::string ready_file;            ///< optional; receives the addresses once clients are accepted
  std::vector<std::string> command;  ///< starts the new program of an upgrade
  bool allows_hidden_keys = false;   ///< see control/inspection/hidden_keys.h
  bool watches_config = false;       ///< a change of the file acts like SIGHUP
  int take_over = -1;  ///< the channel to the old process, if an upgrade has started this one
};

/// Serves until a signal stops the process. Returns the exit code.
int run(RunOptions options);

}  // namespace quorate::process
