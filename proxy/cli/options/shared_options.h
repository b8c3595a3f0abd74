// The options that several commands have. Each file of this folder declares a group of commands,
// and run_command_line() calls them in the order of --help. A command writes its options into the
// variables that it is given, and sets `result` to its exit code; all of these must outlive it.
#pragma once

#include <functional>
#include <string>

#include <CLI/CLI.hpp>

#include "consensus/base/time.h"
#include "proxy/cli/output_form.h"
#include "proxy/config/parser/diagnostic.h"

namespace quorate::cli {

inline constexpr const char* kDefaultConfigFile = "/etc/quorate/quorate.toml";

bool is_terminal(int descriptor);
config::Colour error_colour();
/// `wanted` is the value of --output.
OutputForm output_form(const std::string& wanted);
void add_output_option(CLI::App& command, std::string& form);
void add_admin_option(CLI::App& command, std::string& admin);
/// Takes the file as an argument or after --config.
void add_config_option(CLI::App& command, std::string& file, const char* what);
void add_hidden_keys_flag(CLI::App& command, bool& is_set);
/// Adds an option that gives its duration, such as 10s, to `take`.
CLI::Option* add_time_function(CLI::App& command, const char* name,
                               const std::function<void(base::Duration)>& take, const char* what);

template <class Time>
CLI::Option* add_time_option(CLI::App& command, const char* name, Time& time, const char* what) {
  return add_time_function(
      command, name, [&time](base::Duration length) { time = length; }, what);
}

}  // namespace quorate::cli
