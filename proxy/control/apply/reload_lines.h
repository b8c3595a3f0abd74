// What a reload says and keeps in view of the map. In a cluster, a reload changes no agreed setting
// of a pool; `quorate apply` does that. Pure. Called by the Reloader.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::control {

/// The marks of the lines that a reload does not apply.
inline constexpr std::string_view kLeftToApply = "  (not applied: run quorate apply)";
inline constexpr std::string_view kNeedsNewProcess = "  (not applied: needs quorate upgrade";
/// The mark of a line with which a reload changes a ring, also in a cluster.
inline constexpr std::string_view kNewDnsName =
    "  (a new DNS name: moves keys, which do not migrate)";
/// The mark of a line with which a reload gives a listener to another pool.
inline constexpr std::string_view kOtherPool = "  (new clients find the keys of another pool)";
/// The mark of a line with which a reload ends the encryption of some keys.
inline constexpr std::string_view kStoresPlaintext = "  (stores plaintext)";
/// Follows the name of a pool in the diagnostics of a reload.
inline constexpr std::string_view kDoesNotStart = " does not start: ";

/// Returns one line for each change from `running` to `wanted`, for each listener that gets another
/// pool, and for each backend of the map that gets another database.
std::vector<std::string> reload_lines(const config::Settings& running,
                                      const config::Settings& wanted,
                                      const cluster::ClusterMap& map);

/// Returns the line of a reload that is safe only if the values of the pool were rewritten.
std::string rewrite_line(const std::string& pool);
/// Returns why a pool whose key policies no cluster keeps cannot get those of `wanted`, or "".
/// Only with `force` may the step end an encryption, or rely on an earlier `pool reencrypt`.
std::string refusal_for_policies(const config::Settings& running, const config::Settings& wanted,
                                 bool force);

/// Gives `next` the entries of the servers that have left the file, but not yet the cluster. Until
/// `quorate apply` has moved their keys, they need their password, TLS and database. Likewise, it
/// keeps the encryption keys that the map still names.
void keep_leaving_entries(const config::Settings& running, const cluster::ClusterMap& map,
                          config::Settings& next);

}  // namespace quorate::control
