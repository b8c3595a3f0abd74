// Merges a reloaded configuration into the running one. A key that cannot change keeps its old
// value.
#pragma once

#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns `wanted`. But if only one of the two is a voter's file, the probe settings stay those of
/// `running`: their meaning depends on the role, and only a restart changes that.
Settings with_probes_of_role(const Settings& running, Settings wanted);

/// Returns with_probes_of_role(), but with the Reload::kRestart keys of `running`. A member that
/// speaks TLS gets the new profile, unless `wanted` describes another member.
Settings live_settings(const Settings& running, const Settings& wanted);

}  // namespace quorate::config
