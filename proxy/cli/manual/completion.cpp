// Completion for bash, zsh and fish. The script of each shell only passes the words of the line to
// `quorate __complete`, so the three shells behave alike and follow the installed program.

#include <algorithm>

#include "proxy/cli/manual/command_tree.h"

namespace quorate::cli {

namespace {

constexpr std::string_view kBashCompletion = R"sh(# Completion of quorate for bash.
_quorate() {
  local line=${COMP_LINE:0:COMP_POINT} words word
  read -ra words <<< "$line"
  [[ $line == *[[:space:]] ]] && words+=('')
  COMPREPLY=()
  while IFS=$'\t' read -r word _; do
    if [[ $word == :files ]]; then
      compopt -o default
    else
      COMPREPLY+=("${word#--*=}")
    fi
  done < <("${words[0]/#\~/$HOME}" __complete "${words[@]:1}" 2> /dev/null)
}
complete -F _quorate quorate
)sh";

constexpr std::string_view kZshCompletion = R"sh(#compdef quorate
_quorate() {
  local -a lines
  lines=(${(f)"$(${~words[1]} __complete "${(@)words[2,CURRENT-1]}" "$PREFIX" 2> /dev/null)"})
  if [[ $lines[1] == :files ]]; then
    compset -P '--*='
    _files
  else
    lines=(${lines//$'\t'/:})
    _describe quorate lines
  fi
}
if [[ $funcstack[1] == _quorate ]]; then _quorate "$@"; else compdef _quorate quorate; fi
)sh";

constexpr std::string_view kFishCompletion = R"sh(# Completion of quorate for fish.
function __quorate_candidates
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    command -q $words[1]; and command $words[1] __complete $words[2..] "$word" 2>/dev/null
end
complete -c quorate -f -a '(__quorate_candidates | string match -v :files)'
complete -c quorate -F -n 'contains :files (__quorate_candidates)'
)sh";

const Parameter* option_spelled(const CommandTree& command, std::string_view word) {
  const auto found = std::ranges::find_if(command.options, [word](const Parameter& option) {
    return std::ranges::find(option.spellings, word) != option.spellings.end();
  });
  return found == command.options.end() ? nullptr : &*found;
}

/// The place in a command line that the complete words lead to.
struct LinePlace {
  const CommandTree* command;
  const Parameter* awaited = nullptr;  ///< the option whose value comes next
  size_t arguments = 0;

  void pass(const std::string& word) {
    if (awaited != nullptr) {
      awaited = nullptr;
    } else if (word.starts_with('-')) {
      const Parameter* option = option_spelled(*command, word);
      if (option != nullptr && !option->value.empty()) awaited = option;
    } else if (const auto next = std::ranges::find(command->commands, word, &CommandTree::name);
               next != command->commands.end()) {
      command = &*next;
    } else {
      ++arguments;
    }
  }

  const Parameter* next_argument() const {
    if (arguments < command->arguments.size()) return &command->arguments[arguments];
    const bool repeats = !command->arguments.empty() && command->arguments.back().repeats;
    return repeats ? &command->arguments.back() : nullptr;
  }
};

std::string candidate_line(std::string_view begun, const std::string& word, std::string about) {
  if (!word.starts_with(begun)) return {};
  std::ranges::replace(about, '\n', ' ');
  return word + (about.empty() ? "" : "\t") + about + "\n";
}

std::string value_candidates(const Parameter& parameter, std::string_view begun,
                             const std::string& prefix) {
  if (parameter.is_path) return ":files\n";
  std::string lines;
  for (const std::string& choice : parameter.choices) {
    lines += candidate_line(begun, prefix + choice, "");
  }
  return lines;
}

}  // namespace

std::string_view completion_script(std::string_view shell) {
  if (shell == "bash") return kBashCompletion;
  return shell == "zsh" ? kZshCompletion : kFishCompletion;
}

std::string complete_words(const CommandTree& program, std::span<const std::string> words) {
  if (words.empty()) return {};
  LinePlace place{&program};
  for (const std::string& word : words.first(words.size() - 1)) place.pass(word);
  const std::string& begun = words.back();
  if (place.awaited != nullptr) return value_candidates(*place.awaited, begun, "");

  if (const size_t sign = begun.find('='); begun.starts_with("--") && sign != std::string::npos) {
    const Parameter* option = option_spelled(*place.command, begun.substr(0, sign));
    return option == nullptr ? "" : value_candidates(*option, begun, begun.substr(0, sign + 1));
  }
  std::string lines;
  if (!begun.starts_with('-')) {
    for (const CommandTree& command : place.command->commands) {
      lines += candidate_line(begun, command.name, command.description);
    }
    if (!place.command->commands.empty()) return lines;
    if (const Parameter* next = place.next_argument()) return value_candidates(*next, begun, "");
  }
  for (const Parameter& option : place.command->options) {
    for (const std::string& spelling : option.spellings) {
      lines += candidate_line(begun, spelling, option.description);
    }
  }
  return lines;
}

}  // namespace quorate::cli
