// `quorate status`, `member list`, `backend list`, `pool list` and `pool export`: these commands
// show the cluster's state through any of its proxies.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"

namespace quorate::cli {

struct ClusterOptions {
  std::string admin = kDefaultAdmin;
  std::string pool;  ///< `pool export` prints only this pool
  OutputForm form = OutputForm::kLines;
  bool is_strict = false;  ///< `status` also fails if something is only degraded
  bool is_wide = false;    ///< `backend list` prints every column, under headings
};

int run_status(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_member_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_pool_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_pool_export(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_backend_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
