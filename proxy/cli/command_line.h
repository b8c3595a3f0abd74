// The command line: every command with its options, --help and exit code. Parses with CLI11 and
// calls the command; decides nothing itself. The files of options/ declare most of the commands.
#pragma once

#include <string_view>

namespace quorate::cli {

/// `commit` is the commit that the program was built from, or an empty string.
int run_command_line(int argc, char** argv, std::string_view commit);

}  // namespace quorate::cli
