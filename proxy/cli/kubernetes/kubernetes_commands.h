// `quorate kubernetes`: the commands that the pods of the Helm chart run. The image has no shell.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

void add_kubernetes_commands(CLI::App& app, int& result);

}  // namespace quorate::cli
