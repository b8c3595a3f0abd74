// `quorate reload`: makes a running proxy read its configuration again, and prints the changes. A
// file with an error changes nothing. The proxy replies when the reload is complete.
#pragma once

#include <iosfwd>
#include <string>

namespace quorate::cli {

struct ReloadOptions {
  std::string admin = "127.0.0.1:9180";
  bool dry_run = false;
};

int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
