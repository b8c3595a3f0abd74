// The commands of the program as plain data, and what is made from this tree: the examples of
// `--help`, the man pages and the completion. So none of them can miss a command.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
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

// examples.cpp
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

// man_pages.cpp
/// Returns the text of each page by its file name, such as "quorate-backend.1".
std::map<std::string, std::string> man_pages(const CommandTree& program);

// completion.cpp
inline constexpr std::string_view kCompleteWord = "__complete";

/// REQUIRES: `shell` is "bash", "zsh" or "fish".
std::string_view completion_script(std::string_view shell);

/// Returns the candidates for the last of `words`, one "word<TAB>description" in each line, or the
/// line ":files" if the shell should offer file names. `words` does not include the program.
std::string complete_words(const CommandTree& program, std::span<const std::string> words);

}  // namespace quorate::cli
