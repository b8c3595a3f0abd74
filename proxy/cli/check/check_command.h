// `quorate check FILE [--print] [--online]`: validates a configuration.
//
// `out` gets only the result: the verdict, the normalised TOML (--print) or the state of the
// backends (--online). Errors and warnings go to `err`.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/substitution.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

struct CheckOptions {
  std::string file;
  bool print = false;   ///< write the settings back as TOML, secrets redacted
  bool online = false;  ///< connect to every backend
  bool table = false;   ///< `out` is a terminal: align columns under a heading
  config::Colour colour = config::Colour::kNever;
  config::Environment environment = config::process_environment();
};

/// Returns kExitOk even with warnings, kExitFailed if --online finds a problem, kExitUsage without
/// a file name, and kExitConfiguration if the file is unreadable or has an error.
int run_check(const CheckOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
