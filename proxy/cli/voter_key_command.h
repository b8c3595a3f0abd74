// `quorate member voter-key`: prints the public key that observers put into `voter_key`.
#pragma once

#include <iosfwd>
#include <string>

namespace quorate::cli {

/// Returns the exit code. `config_file` is a voter's; the voter need not run.
int run_voter_key(const std::string& config_file, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
