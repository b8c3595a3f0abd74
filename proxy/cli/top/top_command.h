// `quorate top`: the busiest, slowest and failing backends, commands and keys of all proxies.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"

namespace quorate::cli {

struct TopOptions {
  std::string admin = kDefaultAdmin;
  std::string pool;  ///< empty for all pools
  OutputForm form = OutputForm::kTable;
  /// The number of frames, one each second; 0 for no end. Without it, a terminal is drawn again
  /// and again, and other outputs get one frame.
  std::optional<uint64_t> count;
  bool is_local = false;  ///< only the traffic of the proxy that is asked
};

/// Returns the exit code.
int run_top(const TopOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
