#include "proxy/cli/manual/manual_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "proxy/cli/manual/command_tree.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

struct CommandGroup {
  const char* heading;
  std::vector<std::string> commands;
};

/// The groups of --help, and their order. The test integration/manual checks that no command of
/// `quorate`, `backend`, `pool` or `member` is missing.
std::vector<CommandGroup> command_groups() {
  return {
      {"Set-up", {"init", "check", "run", "playground", "import", "member voter-key"}},
      {"Daily work",
       {"status", "top", "advise", "ring", "backend list", "backend drain", "backend ready",
        "backend orphans", "pool list", "pool export", "pool migration", "pool save", "member list",
        "member transfer-leader"}},
      {"Changes",
       {"diff", "apply", "reload", "upgrade", "backend", "pool", "member", "pool release",
        "member add", "member promote", "member remove", "member raise-version"}},
      {"Single changes (`quorate apply` makes them from the file)",
       {"backend add", "backend remove", "backend replace", "backend weight", "backend set",
        "pool set", "pool replicas", "pool rule", "pool rollout", "pool reencrypt", "pool remove"}},
      {"Recovery",
       {"backup", "restore", "drill", "script", "debug", "backend eject", "pool unpause",
        "pool recover", "pool acknowledge", "pool adopt", "member recover"}},
      {"Other", {"token", "health", "help", "completion", "version"}},
  };
}

/// Returns "quorate pool rule".
std::string words_of(const CLI::App& app) {
  return app.get_parent() == nullptr ? app.get_name()
                                     : words_of(*app.get_parent()) + " " + app.get_name();
}

/// Gives the commands of `parent` their groups, and sorts them. Those without a group come last.
void sort_into_groups(const CLI::App& parent, std::vector<CommandTree>& commands) {
  const auto all_words = [above = words_of(parent)](const CommandTree& command) {
    return above + " " + command.name;
  };
  auto unsorted = commands.begin();
  for (const CommandGroup& group : command_groups()) {
    for (const std::string& words : group.commands) {
      const auto found = std::ranges::find(unsorted, commands.end(), "quorate " + words, all_words);
      if (found == commands.end()) continue;
      found->group = group.heading;
      std::rotate(unsorted++, found, found + 1);
    }
  }
}

/// CLI11 writes the choices of an option into the name of its type: "TEXT:{async,all}".
std::vector<std::string> choices_in_type(const std::string& type) {
  const size_t open = type.find('{');
  if (open == std::string::npos) return {};
  std::istringstream list(type.substr(open + 1, type.find('}') - open - 1));
  std::vector<std::string> choices;
  for (std::string choice; std::getline(list, choice, ',');) choices.push_back(choice);
  return choices;
}

std::string value_name_of(const CLI::Option& option) {
  if (option.get_items_expected_max() == 0) return {};
  if (!option.get_option_text().empty()) return option.get_option_text();
  const std::string type = option.get_type_name();
  const bool is_number = type.starts_with("UINT") || type.starts_with("INT");
  if (option.nonpositional() && is_number) return "N";
  if (type.starts_with("BOOLEAN")) return "true|false";
  const bool is_plain = type.empty() || type.starts_with("TEXT") || is_number;
  std::string name = is_plain ? option.get_single_name() : type.substr(0, type.find(':'));
  std::ranges::transform(name, name.begin(),
                         [](unsigned char letter) { return std::toupper(letter); });
  if (name == "ADMIN") return "ADDRESS";
  return name == "CONFIG" ? "FILE" : name;
}

Parameter parameter_of(const CLI::Option& option) {
  Parameter parameter{.value = value_name_of(option),
                      .description = option.get_description(),
                      .default_value = option.get_default_str(),
                      .choices = choices_in_type(option.get_type_name()),
                      .is_required = option.get_required(),
                      .repeats = option.get_items_expected_max() > 1};
  for (const std::string& name : option.get_snames()) parameter.spellings.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) parameter.spellings.push_back("--" + name);
  for (const char* kind : {"FILE", "FOLDER", "DIR", "PATH"}) {
    if (parameter.value.contains(kind)) parameter.is_path = true;
  }
  return parameter;
}

/// CLI11 hides what has an empty group.
CommandTree tree_of(const CLI::App& app) {
  CommandTree tree{
      .name = app.get_name(), .description = app.get_description(), .footer = app.get_footer()};
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty()) continue;
    if (option == app.get_help_ptr() && app.get_parent() != nullptr) continue;
    if (option->nonpositional()) tree.options.push_back(parameter_of(*option));
    if (option->get_positional()) tree.arguments.push_back(parameter_of(*option));
  }
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (!command->get_group().empty()) tree.commands.push_back(tree_of(*command));
  }
  if (!tree.commands.empty()) sort_into_groups(app, tree.commands);
  return tree;
}

class HelpFormat final : public CLI::Formatter {
 public:
  /// Names an option's value as the man page does, not by its C++ type.
  std::string make_option_opts(const CLI::Option* option) const override {
    std::string text = CLI::Formatter::make_option_opts(option);
    const std::string type = " " + option->get_type_name();
    if (type == " " || !text.starts_with(type)) return text;
    const Parameter parameter = parameter_of(*option);
    const std::string value = parameter.choices.empty()
                                  ? parameter.value
                                  : fmt::format("{}", fmt::join(parameter.choices, "|"));
    const bool repeats_name = option->get_positional() && parameter.choices.empty();
    return text.replace(0, type.size(), repeats_name ? "" : " " + value);
  }

  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode) const override {
    std::string text;
    std::string group;
    for (const CommandTree& command : tree_of(*app).commands) {
      if (std::exchange(group, command.group) != command.group) text += "\n" + group + ":\n";
      text += make_subcommand(app->get_subcommand(command.name));
    }
    return text;
  }

  std::string make_footer(const CLI::App* app) const override {
    std::ostringstream text;
    text << "Examples:\n";
    for (const Example& example : examples_for_help(words_of(*app), tree_of(*app))) {
      text << "  " << example.line << "\n      " << example.explanation << "\n";
    }
    text << "\n" << CLI::Formatter::make_footer(app);
    return text.str();
  }
};

int write_man_pages(const CLI::App& app, const std::filesystem::path& folder) {
  std::error_code shown_below;
  std::filesystem::create_directories(folder, shown_below);
  for (const auto& [name, text] : man_pages(tree_of(app))) {
    std::ofstream file(folder / name);
    if (file << text << std::flush) continue;
    std::cerr << "quorate: cannot write " << (folder / name).string() << "\n";
    return kExitFailed;
  }
  return kExitOk;
}

int write_help(const CLI::App& app, const std::vector<std::string>& words) {
  const CLI::App* command = &app;
  for (const std::string& word : words) {
    const auto found =
        command->get_subcommands([&](const CLI::App* one) { return one->check_name(word); });
    if (found.empty()) {
      std::cerr << "quorate: there is no command \"" << words_of(*command) << " " << word << "\"\n";
      return kExitUsage;
    }
    command = found.front();
  }
  std::cout << command->get_formatter()->make_help(command, words_of(*command),
                                                   CLI::AppFormatMode::Normal);
  return kExitOk;
}

}  // namespace

void set_help_format(CLI::App& app) { app.formatter(std::make_shared<HelpFormat>()); }

void add_manual_commands(CLI::App& app, int& result) {
  const auto word = std::make_shared<std::string>();
  auto* help = app.add_subcommand("help", "print the help of a command");
  const auto words = std::make_shared<std::vector<std::string>>();
  help->add_option("command", *words, "such as apply, or backend add");
  help->callback([&app, &result, words] { result = write_help(app, *words); });

  auto* completion = app.add_subcommand("completion", "print the completion script for a shell");
  completion->add_option("shell", *word, "the shell")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  completion->footer(
      "The packages install these scripts. Without a package, add a line to the shell's file:\n"
      "  bash, zsh:  source <(quorate completion bash)     (or zsh, after compinit)\n"
      "  fish:       quorate completion fish | source");
  completion->callback([word] { std::cout << completion_script(*word); });

  auto* manual = app.add_subcommand("manual", "write the man pages into a folder");
  manual->group("");  // for packagers
  manual->add_option("folder", *word, "such as /usr/local/share/man/man1")->required();
  manual->callback([&app, &result, word] { result = write_man_pages(app, *word); });
}

bool answer_completion(const CLI::App& app, int argc, char** argv) {
  if (argc < 2 || argv[1] != kCompleteWord) return false;
  std::cout << complete_words(tree_of(app), std::vector<std::string>(argv + 2, argv + argc));
  return true;
}

}  // namespace quorate::cli
