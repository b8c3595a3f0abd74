// `quorate debug zip`: collects what one proxy knows into a file for a bug report or a ticket.
//
// The file has no secret, no key, no value, and nothing that names a client. A part that cannot be
// collected does not stop the others.
#pragma once

#include <chrono>
#include <iosfwd>
#include <string>

#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"

namespace quorate::cli {

struct DebugZipOptions {
  std::string admin = kDefaultAdmin;
  std::string file;         ///< empty for a name with the time; "-" for `out`
  std::string config_file;  ///< is read only if the proxy does not give its configuration
  base::Duration timeout = std::chrono::seconds(10);
};

/// Returns kExitFailed if a part is missing, or if the file cannot be written.
int run_debug_zip(const DebugZipOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
