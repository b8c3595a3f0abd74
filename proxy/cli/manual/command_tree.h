// The commands of the program as plain data, as `--help` shows them. The man pages and the
// completion are made from this tree, so they cannot miss a command.
#pragma once

#include <string>
#include <vector>

namespace quorate::cli {

/// An option or an argument. Some parameters can be written in both ways.
struct Parameter {
  std::vector<std::string> spellings;  ///< "-c" and "--config"
  std::string value;                   ///< "FILE"; empty for a flag
  std::string description;
  std::string default_value;
  std::vector<std::string> choices;  ///< empty if the value is free
  bool is_path = false;
  bool is_required = false;
  bool repeats = false;
};

struct CommandTree {
  std::string name;
  std::string description;
  std::string footer;
  std::string group = "Subcommands";  ///< the heading above this command in its parent's help
  std::vector<Parameter> options;
  std::vector<Parameter> arguments;
  std::vector<CommandTree> commands;  ///< group by group; without the hidden ones
};

}  // namespace quorate::cli
