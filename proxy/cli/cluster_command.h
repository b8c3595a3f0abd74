// `quorate status`, `member …`, `backend …` and `pool …`: these commands show and change the
// cluster's state through any of its proxies.
#pragma once

#include <iosfwd>
#include <map>
#include <string>
#include <vector>

#include "proxy/cli/output_form.h"

namespace quorate::cli {

struct ClusterOptions {
  std::string admin = "127.0.0.1:9180";
  OutputForm form = OutputForm::kLines;
};

/// A requested change.
struct ChangeOptions {
  std::string admin = "127.0.0.1:9180";
  std::string what;  ///< "backend eject"
  std::string name;
  std::string address;
  std::string pool;
  std::string zone;
  std::string new_name;
  unsigned weight = 1;
  unsigned replicas = 0;
  std::map<std::string, unsigned> figures;  ///< pool settings, by their names in the admin API
  std::string on_eject;
  std::vector<std::string> without;  ///< backends that are gone for good
  OutputForm form = OutputForm::kLines;
  bool spare = false;
  bool force = false;
  bool dry_run = false;
  bool yes = false;
  bool drop_strays = false;
  bool moves_keys = false;   ///< the plan includes a count of strays
  bool dangerous = false;    ///< a plan is shown first
  bool interactive = false;  ///< standard input is a terminal, so a prompt is possible
  bool wait = true;          ///< wait until the slots of a replicated pool have moved
  bool terminal = false;     ///< a progress bar may be drawn
};

int run_status(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_member_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_pool_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_backend_list(const ClusterOptions& options, std::ostream& out, std::ostream& err);
int run_change(const ChangeOptions& options, std::istream& in, std::ostream& out,
               std::ostream& err);

}  // namespace quorate::cli
