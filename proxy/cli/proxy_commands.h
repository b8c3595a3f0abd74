// The commands that act on one running proxy, through its admin port. Each returns the exit code.
#pragma once

#include <iosfwd>
#include <string>

#include "consensus/base/time.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::cli {

struct ReloadOptions {
  std::string admin = kDefaultAdmin;
  bool dry_run = false;
  bool allows_hidden_keys = false;  ///< see control/inspection/hidden_keys.h
  bool force = false;               ///< see control::refusal_for_policies()
  bool includes_members = false;    ///< see process/member_reloads.h
};

/// Returns the reply to a reload that has succeeded. Otherwise prints why, and returns the exit
/// code.
OrExitCode<admin::ReloadReply> ask_for_reload(const ReloadOptions& options, std::ostream& err);

/// `quorate reload`: makes the proxy read its configuration again, and prints the changes. A file
/// with an error changes nothing. The proxy replies when the reload is complete.
int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err);

struct UpgradeOptions {
  std::string admin = kDefaultAdmin;
  base::Duration timeout = process::upgrade::kDefaultTimeout;
  OutputForm form = OutputForm::kTable;
};

/// `quorate upgrade`: makes a running proxy start the program that now lies at its path, and hand
/// over its sockets and clients (docs/operating/upgrade.md). The proxy replies when the outcome is
/// known.
int run_upgrade(const UpgradeOptions& options, std::ostream& out, std::ostream& err);

struct UnpauseOptions {
  std::string admin = kDefaultAdmin;
  std::string pool;  ///< empty for all pools
};

/// `quorate pool unpause`: ends a CLIENT PAUSE at one proxy. It uses the admin port, because a
/// paused pool also holds back CLIENT UNPAUSE, as a Redis server does.
int run_unpause(const UnpauseOptions& options, std::ostream& out, std::ostream& err);

/// `quorate token`: prints the token that the admin page asks for. The proxy must run on this host.
int run_token(const std::string& admin, std::ostream& out, std::ostream& err);

struct HealthOptions {
  std::string admin = kDefaultAdmin;
  bool live = false;
};

/// `quorate health`: asks /readyz or /livez, for containers that have no HTTP client.
int run_health(const HealthOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
