// Merges a reloaded configuration into the running one. A key that cannot change keeps its old
// value.
#pragma once

#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns `wanted`, but with the Reload::kRestart keys of `running`.
Settings live_settings(const Settings& running, const Settings& wanted);

}  // namespace quorate::config
