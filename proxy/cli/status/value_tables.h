// What `quorate status` and `quorate top` show about the key policies of pools.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "proxy/admin/replies.h"

namespace quorate::cli {

struct CountsTable {
  std::vector<std::string> heading;
  std::vector<std::vector<std::string>> rows{};
};

/// Returns the tables of the codec, the leases and the near cache, as far as they have rows.
/// `pools` is that of /api/v1/status or /api/v1/top.
std::vector<CountsTable> counts_tables(const nlohmann::ordered_json& pools);

/// Writes a line for each rollout that is not complete.
void write_rollouts(const admin::StatusReply& status, std::ostream& out);
/// These two write nothing if no pool has a list of prefixes.
void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out);
void write_counts_tables(const nlohmann::ordered_json& pools, std::ostream& out);

}  // namespace quorate::cli
