// `quorate member voter-key`: prints the public key that observers put into `voter_key`.
#pragma once

#include <iosfwd>
#include <string>

namespace quorate::cli {

/// Returns the exit code. `config_file` belongs to a voter, which need not be running.
int run_voter_key(const std::string& config_file, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
