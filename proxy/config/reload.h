// Merges a reloaded configuration into the running one. A key that needs a restart keeps its old
// value.
#pragma once

#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns `wanted`, but with the Reload::kRestart keys and the set of pools of `running`.
Settings live_settings(const Settings& running, const Settings& wanted);

/// Returns true if a rule of `wanted` names a pool that only a restart would open. The pool then
/// keeps its old rules.
bool names_new_pool(const Settings& running, const PoolSettings& wanted);

/// Gives each pool without a quorum the promise that `wanted` names. For a proxy in a cluster:
/// there the agreed promise applies, so the file may follow it without a restart.
void adopt_promises(Settings& running, const Settings& wanted);

}  // namespace quorate::config
