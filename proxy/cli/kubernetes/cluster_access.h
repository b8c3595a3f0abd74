// How a pod without a proxy reaches the cluster. It reads the status at the voters' admin ports.
// The Job of an upgrade also runs an observer of its own, which has the cluster's secret and a
// local admin token.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

#include "proxy/admin/replies.h"
#include "proxy/cli/child.h"
#include "proxy/config/settings.h"

namespace quorate::cli::kubernetes {

/// Returns the status of the first proxy that has a leader and its pools. `admins` is a list with
/// commas.
std::optional<admin::StatusReply> current_status(const std::string& admins);

/// A running `quorate run`, which ends with this object.
struct OwnObserver {
  Child child;
  config::Settings file;
  std::string admin;
};

/// Returns the observer when it has the cluster's map. Prints why there is none.
std::optional<OwnObserver> start_observer(const std::string& config_file, base::Duration timeout,
                                          std::ostream& err);

}  // namespace quorate::cli::kubernetes
