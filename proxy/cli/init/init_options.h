// Declares `quorate init` and its options.
#pragma once

namespace CLI {
class App;
}

namespace quorate::cli {

/// `result` gets the exit code, and must outlive `app`.
void add_init_command(CLI::App& app, int& result);

}  // namespace quorate::cli
