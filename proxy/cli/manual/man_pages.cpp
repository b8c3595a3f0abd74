// The man pages, in the macros of man(7): quorate(1), and one page for each of its commands.

#include <algorithm>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/cli/manual/command_tree.h"
#include "proxy/version.h"

namespace quorate::cli {

namespace {

constexpr std::string_view kManDescription = R"(.SH DESCRIPTION
.B quorate
is a proxy for Redis and memcached.
It shards keys over servers, checks their health, and fails over.
Several proxies can form a cluster, which agrees on the servers and keeps copies of the keys.
.PP
.B quorate run
starts a proxy.
Most other commands talk to the admin port of a proxy that runs.
)";

constexpr std::string_view kManSurroundings = R"(.SH ENVIRONMENT
.TP
.B QUORATE_ADMIN
The default of the option \fB\-\-admin\fR: an address, or several with commas.
The first one that answers is used.
.TP
.BR QUORATE_CACERT ", " QUORATE_CERT ", " QUORATE_KEY
The defaults of the options \fB\-\-cacert\fR, \fB\-\-cert\fR and \fB\-\-key\fR.
.TP
.B QUORATE_TOKEN_FILE
A file with an operator's token, which is then used in place of the proxy's own token.
.SH FILES
.TP
.I /etc/quorate/quorate.toml
The configuration.
.TP
.I /usr/share/doc/quorate/
The guides, and \fIconf/quorate.toml\fR with every key.
With another prefix than /usr, this folder lies below that prefix.
)";

/// Returns `text` as one line that roff prints as it is.
std::string roff_text(std::string_view text) {
  std::string line = "\\&";
  for (const char letter : text) {
    switch (letter) {
      case '\\': line += "\\e"; break;
      case '-': line += "\\-"; break;
      case '\'': line += "\\(aq"; break;
      case '`': line += "\\(ga"; break;
      case '"': line += "\\(dq"; break;
      case '\n': line += ' '; break;
      default: line += letter;
    }
  }
  return line;
}

std::string roff_bold(std::string_view text) { return "\\fB" + roff_text(text) + "\\fR"; }

std::string roff_value(const Parameter& parameter) {
  std::string choices;
  for (const std::string& choice : parameter.choices) {
    choices += (choices.empty() ? "" : "|") + roff_bold(choice);
  }
  return choices.empty() ? "\\fI" + roff_text(parameter.value) + "\\fR" : choices;
}

std::string roff_usage(const std::string& words, const CommandTree& command) {
  std::string line = roff_bold(words);
  if (!command.options.empty()) line += " [\\fIOPTION\\fR]...";
  if (!command.commands.empty()) line += " \\fICOMMAND\\fR";
  for (const Parameter& argument : command.arguments) {
    line += argument.is_required ? " " + roff_value(argument) : " [" + roff_value(argument) + "]";
    if (argument.repeats) line += "...";
  }
  return line + "\n";
}

std::string roff_parameters(const CommandTree& command) {
  std::string text;
  for (const Parameter& argument : command.arguments) {
    text += ".TP\n" + roff_value(argument) + "\n" + roff_text(argument.description) + "\n";
  }
  for (const Parameter& option : command.options) {
    std::string head;
    for (const std::string& spelling : option.spellings) {
      head += (head.empty() ? "" : ", ") + roff_bold(spelling);
    }
    if (!option.value.empty()) head += " " + roff_value(option);
    std::string about = option.description;
    if (option.is_required) about += " (required)";
    if (!option.default_value.empty()) about += " (default: " + option.default_value + ")";
    text += ".TP\n" + head + "\n" + roff_text(about) + "\n";
  }
  return text;
}

/// Keeps the line breaks of the footer, which may hold a table.
std::string roff_footer(const std::string& footer) {
  std::string text;
  std::istringstream lines(footer);
  for (std::string line; std::getline(lines, line);) text += roff_text(line) + "\n.br\n";
  return text;
}

std::string roff_examples(const std::vector<Example>& examples) {
  std::string text = ".SH EXAMPLES\n";
  for (const Example& example : examples) {
    text += ".TP\n" + roff_bold(example.line) + "\n" + roff_text(example.explanation) + "\n";
  }
  return text;
}

std::string roff_subcommands(const std::string& words, const CommandTree& parent) {
  std::string text;
  for (const CommandTree& command : parent.commands) {
    const std::string all_words = words + " " + command.name;
    text += ".SS " + roff_text(all_words) + "\n" + roff_text(command.description) + "\n.PP\n" +
            roff_usage(all_words, command) + roff_parameters(command);
    if (command.footer != parent.footer) text += ".PP\n" + roff_footer(command.footer);
    text += roff_subcommands(all_words, command);
  }
  return text;
}

std::string roff_head(const std::string& words, const CommandTree& command) {
  std::string page = words;
  std::ranges::replace(page, ' ', '-');
  std::string_view summary = command.description;
  if (summary.starts_with(words + ": ")) summary.remove_prefix(words.size() + 2);
  return ".TH " + page + " 1 \"\" \"quorate " + kVersion + "\" \"quorate manual\"\n.nh\n.ad l\n" +
         ".SH NAME\n" + page + " \\- " + roff_text(summary) + "\n.SH SYNOPSIS\n" +
         roff_usage(words, command);
}

std::string page_of_command(const CommandTree& program, const CommandTree& command) {
  const std::string words = program.name + " " + command.name;
  std::string text = roff_head(words, command);
  const std::string parameters = roff_parameters(command);
  if (!parameters.empty()) text += ".SH OPTIONS\n" + parameters;
  if (!command.commands.empty()) text += ".SH COMMANDS\n" + roff_subcommands(words, command);
  text += roff_examples(examples_below(words));
  return text + ".SH NOTES\n" + roff_footer(command.footer) + ".SH SEE ALSO\n.BR quorate (1)\n";
}

}  // namespace

std::map<std::string, std::string> man_pages(const CommandTree& program) {
  std::map<std::string, std::string> pages;
  std::string text = roff_head(program.name, program).append(kManDescription) + ".SH OPTIONS\n" +
                     roff_parameters(program) + ".SH COMMANDS\n";
  std::string group;
  for (const CommandTree& command : program.commands) {
    if (std::exchange(group, command.group) != command.group)
      text += ".SS " + roff_text(group) + "\n";
    const std::string page = program.name + "-" + command.name;
    pages[page + ".1"] = page_of_command(program, command);
    text += ".TP\n" + roff_bold(page) + "(1)\n" + roff_text(command.description) + "\n";
  }
  text += roff_examples(examples_for_help(program.name, program));
  text.append(kManSurroundings).append(".SH NOTES\n").append(roff_footer(program.footer));
  pages[program.name + ".1"] = text;
  return pages;
}

}  // namespace quorate::cli
