// What a reload says and keeps in view of the map. In a cluster, a reload changes no agreed setting
// of a pool; `quorate apply` does that. Pure. Called by the Reloader.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"

namespace quorate::control {

/// Returns one line for each change from `running` to `wanted`, for each listener that gets another
/// pool, and for each backend of the map that gets another database. base::ErrorKind lists the
/// marks that a line can have.
std::vector<std::string> reload_lines(const config::Settings& running,
                                      const config::Settings& wanted,
                                      const cluster::ClusterMap& map);

/// Returns true if the line makes a pool look for its keys in another place, by a setting that only
/// the file keeps. No count of orphaned keys finds the old ones.
bool redirects_pool(const std::string& line);
/// Ends a refusal of a reload that also holds for `quorate upgrade`.
inline constexpr std::string_view kBeforeThisFile = " before a proxy gets this file";
/// Returns why a pool must not begin or cease to follow Sentinels while the map has it, or nullopt.
std::optional<std::string> refusal_for_discovery(const config::Settings& running,
                                                 const config::Settings& wanted,
                                                 const cluster::ClusterMap& map);
/// Returns why a reload with these lines needs --allow-hidden-keys, or nullopt.
std::optional<std::string> refusal_for_hidden_keys(const std::vector<std::string>& lines);

/// Returns the `db` of each Redis server in the file, as a text that the next process gets.
std::string databases_of(const config::Settings& settings);
/// Returns which `db` of that text a server has no longer in `settings`, or nullopt.
std::optional<std::string> changed_database(std::string_view former,
                                            const config::Settings& settings);

/// Returns the line of a reload that is safe only if the values of the pool were rewritten.
std::string rewrite_line(const std::string& pool);
/// Returns why a pool whose key policies no cluster keeps cannot get those of `wanted`, or nullopt.
/// Only with `force` may the step end an encryption, or rely on an earlier `pool reencrypt`.
std::optional<std::string> refusal_for_policies(const config::Settings& running,
                                                const config::Settings& wanted, bool force);

/// Gives `next` the entries of the servers that have left the file, but not yet the cluster. Until
/// `quorate apply` has moved their keys, they need their password, TLS and database. Likewise, it
/// keeps the encryption keys that the map still names.
void keep_leaving_entries(const config::Settings& running, const cluster::ClusterMap& map,
                          config::Settings& next);

}  // namespace quorate::control
