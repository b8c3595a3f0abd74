// Merges a reloaded configuration into the running one. A key that needs a restart keeps its old
// value.
#pragma once

#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns `wanted`, but with the Reload::kRestart keys and the set of pools of `running`.
Settings live_settings(const Settings& running, const Settings& wanted);

/// Returns `running` with the promise of `wanted`, unless one of them has a quorum. Only the cluster
/// changes a pool between "none", "async" and "all", so the file may follow without a restart.
PoolSettings with_promise_of(const PoolSettings& wanted, PoolSettings running);

}  // namespace quorate::config
