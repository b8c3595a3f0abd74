// `quorate init ADDRESS…`: writes the files for running servers. It changes no server, and
// overwrites no file.
//
//   survey.h ─► proposal.h ─► init_files.h ─► the checks of `quorate check --online` ─► the disk
#pragma once

namespace CLI {
class App;
}

namespace quorate::cli {

/// `result` gets the exit code, and must outlive `app`.
void add_init_command(CLI::App& app, int& result);

}  // namespace quorate::cli
