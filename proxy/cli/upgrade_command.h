// `quorate upgrade`: makes a running proxy start the program that now lies at its path, and hand
// over its sockets and clients (docs/operating/upgrade.md). The proxy replies when the outcome is
// known.
#pragma once

#include <iosfwd>
#include <string>

#include "consensus/base/time.h"
#include "proxy/cli/output_form.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::cli {

struct UpgradeOptions {
  std::string admin = "127.0.0.1:9180";
  base::Duration timeout = process::upgrade::kDefaultTimeout;
  OutputForm form = OutputForm::kTable;
};

int run_upgrade(const UpgradeOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
