// NewProgram: the child process of an upgrade, until it serves. It gets the arguments and the
// environment of this process, and one end of the channel. Its standard error goes to a file in
// memory, so that `quorate upgrade` can say why a start has failed, whatever the program is.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/common/descriptor.h"

namespace quorate::process::upgrade {

/// The option of `quorate run` that names the descriptor of the channel.
inline constexpr std::string_view kTakeOverOption = "--take-over";

/// Returns the command that starts this proxy again. The program's path is absolute, but its
/// symbolic links are kept: an installer may point them to the new release.
std::vector<std::string> own_command(const std::vector<std::string>& arguments);

class NewProgram {
 public:
  /// Returns an error text for the operator on failure.
  static base::Result<NewProgram, std::string> start(std::vector<std::string> command,
                                                     const common::Descriptor& channel);

  /// Returns how the program has ended, such as "exited with 3", or nullopt while it runs.
  std::optional<std::string> end();
  /// Returns nullopt unless end() has seen the program exit.
  std::optional<int> exit_code() const { return exit_code_; }
  void kill() const;
  /// Returns the start of what the program has written to its standard error.
  std::string output() const;

 private:
  NewProgram(pid_t pid, common::Descriptor output);

  pid_t pid_;
  common::Descriptor output_;
  std::optional<std::string> end_;
  std::optional<int> exit_code_;
};

}  // namespace quorate::process::upgrade
