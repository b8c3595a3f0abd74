// Completion for bash, zsh and fish. The script of each shell only passes the words of the line to
// `quorate __complete`, so the three shells behave alike and follow the installed program.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "proxy/cli/manual/command_tree.h"

namespace quorate::cli {

inline constexpr std::string_view kCompleteWord = "__complete";

/// REQUIRES: `shell` is "bash", "zsh" or "fish".
std::string_view completion_script(std::string_view shell);

/// Returns the candidates for the last of `words`, one "word<TAB>description" in each line, or the
/// line ":files" if the shell should offer file names. `words` does not include the program.
std::string complete_words(const CommandTree& program, std::span<const std::string> words);

}  // namespace quorate::cli
