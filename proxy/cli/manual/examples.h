// The examples of all commands, for --help and for the man pages. examples.cpp has the table.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/cli/manual/command_tree.h"

namespace quorate::cli {

struct Example {
  std::string_view line;         ///< as typed in a shell; begins with the command's words
  std::string_view explanation;  ///< one sentence
};

/// Returns the examples of a command, and of all commands below it. `words` names the command:
/// "quorate backend".
std::vector<Example> examples_below(const std::string& words);

/// Returns the examples for a command's --help. A command that only groups others shows the first
/// example of each of its first three commands.
std::vector<Example> examples_for_help(const std::string& words, const CommandTree& command);

}  // namespace quorate::cli
