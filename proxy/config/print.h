// Prints Settings as normalised TOML: every key that applies, in the order of conf/quorate.toml.
// The output loads to equal settings unless it has secrets. A secret is printed as "${redacted}",
// which does not load.
#pragma once

#include <string>

#include "proxy/config/settings.h"

namespace quorate::config {

std::string to_toml(const Settings& settings);

/// Returns one entry of `backends`: the address alone, or an inline table of the values that differ
/// from the defaults. Secrets are redacted.
std::string to_toml(const BackendSettings& backend, Distribution distribution);

}  // namespace quorate::config
