// A shared file is the same on each host: its [cluster] has `bootstrap`, but no `member`. The proxy
// is then the member of `bootstrap` whose address belongs to this machine. Used by the reader.
#pragma once

#include <string>
#include <string_view>

#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"

namespace quorate::config {

/// Begins the error of a machine that is no member. Its address or its DNS may still come up.
inline constexpr std::string_view kNoOwnAddress = "bootstrap: no address belongs to this machine";

/// For a shared file, fills `member`, and `listen` if the file has none; or reports why it cannot.
/// For Scope::kPools, the first member will do.
void find_own_member(ClusterSettings& cluster, Scope scope, const Environment& environment,
                     Locations& locations, Findings& findings);

/// Returns true if the host, a name or an IP address, belongs to this machine. Blocks for DNS.
bool is_own_host(const std::string& host);

}  // namespace quorate::config
