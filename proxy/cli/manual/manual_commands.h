// `quorate completion` and `quorate manual`: both read the table of CLI11, as `--help` does.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

/// Makes each --help show its commands in groups, and the examples of examples.cpp. REQUIRES: `app`
/// has no commands yet, because a command inherits this when it is added.
void set_help_format(CLI::App& app);

void add_manual_commands(CLI::App& app, int& result);

/// Returns false unless the line comes from a completion script. Otherwise prints the candidates.
bool answer_completion(const CLI::App& app, int argc, char** argv);

}  // namespace quorate::cli
