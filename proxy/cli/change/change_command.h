// The commands of `quorate member`, `backend` and `pool` that change the cluster, through any of
// its proxies: show the plan, ask, send the change, and wait until it has taken effect.
#pragma once

#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/cli/output_form.h"

namespace quorate::cli {

/// A requested change.
struct ChangeOptions {
  std::string admin = "127.0.0.1:9180";
  std::string what;  ///< "backend eject"
  std::string name;
  std::string address;
  std::vector<std::string> shard_replicas;  ///< further new servers of the same shard
  std::string shard;
  std::string replicate_from;
  std::string pool;
  std::string zone;
  std::string new_name;
  unsigned weight = 1;
  unsigned replicas = 0;
  std::optional<base::Duration> over;  ///< a new backend gets its keys in steps, within this time
  std::map<std::string, unsigned>
      pool_settings;                         ///< pool settings, by their names in the admin API
  std::map<std::string, std::string> texts;  ///< settings of a ring or a backend, by the same names
  std::string fingerprint;                   ///< see OperatorRequest
  std::string on_eject;
  std::string consistency;
  std::string prefix;
  std::string to_pool;
  std::optional<bool> bounded_loss;
  std::vector<std::string> without;          ///< backends that are gone for good
  std::vector<std::string> listed_prefixes;  ///< of `pool rollout`
  OutputForm form = OutputForm::kLines;
  bool spare = false;
  bool force = false;
  bool dry_run = false;
  bool yes = false;
  bool delete_orphans = false;
  bool cancels = false;  ///< the pool's migration
  bool whole_shard = false;
  bool skips_check = false;
  bool skips_rewrite = false;
  bool no_migrate = false;  ///< keys may get other owners without their data
  bool keep_orphans = false;
  std::optional<base::Duration> max_pause;
  bool moves_keys = false;   ///< the plan includes a count of orphaned keys
  bool dangerous = false;    ///< a plan is shown first
  bool interactive = false;  ///< standard input is a terminal, so a prompt is possible
  bool wait = true;          ///< wait until slots have moved, or the servers of a shard are done
  bool terminal = false;     ///< a progress bar may be drawn
};

/// Returns kExitOk if the operator confirms the plan.
int confirm(const ChangeOptions& options, std::istream& in, std::ostream& err);

/// Returns the exit code.
int run_change(const ChangeOptions& options, std::istream& in, std::ostream& out,
               std::ostream& err);

}  // namespace quorate::cli
