// `quorate health`: asks /readyz or /livez, for containers that have no HTTP client.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

void add_health_command(CLI::App& app, int& result);

}  // namespace quorate::cli
