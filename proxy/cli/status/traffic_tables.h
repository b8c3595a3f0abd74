// The traffic of the fleet, as `quorate status` and `quorate top` show it.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

/// These two append the columns of the stats.
std::vector<std::string> with_stat_headings(std::vector<std::string> heading);
std::vector<std::string> with_stats(std::vector<std::string> cells, const admin::StatsReply& stats);

/// Returns a line that says whose traffic is shown, or "" for a proxy without a cluster.
std::string traffic_heading(const admin::FleetReply& fleet);
/// Returns the proxies: the failing and the slowest first. One proxy alone gets no row.
Table proxy_table(const admin::FleetReply& fleet);

/// Writes the pools and the first proxies for `quorate status`.
void write_traffic(const admin::FleetReply& fleet, std::ostream& out);

}  // namespace quorate::cli
