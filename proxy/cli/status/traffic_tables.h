// The traffic of the fleet, as `quorate status` and `quorate top` show it. `fleet` is the field of
// their replies with that name. Another shape throws nlohmann's exception.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "proxy/cli/status/value_tables.h"

namespace quorate::cli {

/// These two append the columns of a "stats" object.
std::vector<std::string> with_stat_headings(std::vector<std::string> heading);
std::vector<std::string> with_stats(std::vector<std::string> cells,
                                    const nlohmann::ordered_json& stats);

/// Returns a line that says whose traffic is shown, or "" for a proxy without a cluster.
std::string traffic_heading(const nlohmann::ordered_json& fleet);
/// Returns the proxies: the failing and the slowest first. One proxy alone gets no row.
CountsTable proxy_table(const nlohmann::ordered_json& fleet);

/// Writes the pools and the first proxies for `quorate status`, or nothing for another shape.
void write_traffic(const nlohmann::ordered_json& fleet, std::ostream& out);

}  // namespace quorate::cli
