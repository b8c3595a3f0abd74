// The small commands that work on files, and need no running proxy. Each returns the exit code.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::cli {

struct RecoverOptions {
  std::string config_file;
  bool force = false;
};

/// `quorate member recover --force`: the last resort after a majority of the voters is gone for
/// good. The state in the data directory of one stopped member becomes the state of the cluster.
int run_recover(const RecoverOptions& options, std::ostream& out, std::ostream& err);

/// `quorate member voter-key`: prints the public key that observers put into `voter_key`.
/// `config_file` belongs to a voter, which need not be running.
int run_voter_key(const std::string& config_file, std::ostream& out, std::ostream& err);

/// `quorate import twemproxy FILE`: prints twemproxy's configuration as quorate's TOML.
int run_import_twemproxy(const std::string& file, config::Colour colour, std::ostream& out,
                         std::ostream& err);

}  // namespace quorate::cli
