// The options that several commands have. A command writes an option into the variable that it is
// given, which must outlive the command.
#pragma once

#include <functional>
#include <string>

#include <CLI/CLI.hpp>

#include "consensus/base/time.h"
#include "proxy/cli/output_form.h"

namespace quorate::cli {

inline constexpr const char* kDefaultConfigFile = "/etc/quorate/quorate.toml";

CLI::Option* add_output_option(CLI::App& command, OutputForm& form);
void add_admin_option(CLI::App& command, std::string& admin);
/// Takes the file as an argument or after --config.
void add_config_option(CLI::App& command, std::string& file, const char* what);
void add_hidden_keys_flag(CLI::App& command, bool& is_set);
/// Adds an option that gives its duration, such as 10s, to `take`.
CLI::Option* add_time_function(CLI::App& command, const char* name,
                               const std::function<void(base::Duration)>& take, const char* what);

template <class Time>
CLI::Option* add_time_option(CLI::App& command, const char* name, Time& time, const char* what) {
  return add_time_function(command, name, [&time](base::Duration length) { time = length; }, what);
}

}  // namespace quorate::cli
