// Merges a reloaded configuration into the running one. A key that cannot change keeps its old
// value.
#pragma once

#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns `wanted`, but with the Reload::kRestart keys of `running`. A member that speaks TLS gets
/// the new profile, unless `wanted` describes another member.
Settings live_settings(const Settings& running, const Settings& wanted);

}  // namespace quorate::config
