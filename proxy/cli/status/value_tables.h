// What `quorate status` and `quorate top` show about compressed and encrypted values.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "proxy/admin/replies.h"

namespace quorate::cli {

std::vector<std::string> value_counts_heading();
/// Returns the cells of one pool of /api/v1/status or /api/v1/top. REQUIRES: it has "values".
std::vector<std::string> value_counts_row(const nlohmann::ordered_json& pool);

/// Writes a line for each rollout that is not complete.
void write_rollouts(const admin::StatusReply& status, std::ostream& out);
/// These two write a table, unless no pool has a list of prefixes.
void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out);
void write_value_counts(const nlohmann::ordered_json& pools, std::ostream& out);

}  // namespace quorate::cli
