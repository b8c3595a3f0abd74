// `quorate advise`: says which settings work for the traffic of a pool, or of a MONITOR trace.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/output_form.h"
#include "proxy/control/workload/prediction.h"

namespace quorate::cli {

struct AdviseOptions {
  std::string admin = kDefaultAdmin;
  std::string pool{};     ///< empty for all pools. With a trace: the name in the TOML
  std::string monitor{};  ///< the file of a trace, "-" for standard input, or empty
  bool prints_only_toml = false;
  OutputForm form = OutputForm::kTable;
};

/// Returns the exit code, which does not depend on the verdicts.
int run_advise(const AdviseOptions& options, std::ostream& out, std::ostream& err);

/// Returns what a plan of `quorate apply` would do to the traffic.
OrExitCode<control::Prediction> prediction_for(const control::ApplyPlan& plan,
                                               const FileAndCluster& sides, std::ostream& err);

}  // namespace quorate::cli
