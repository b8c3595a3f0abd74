// The tables and columns that `status` and `pool list` print for pools with shards.
// Every argument is a part of the status page.
#pragma once

#include <iosfwd>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "proxy/admin/replies.h"
#include "proxy/cli/output_form.h"

namespace quorate::cli {

/// Returns true if the shard's primary does not answer, and no replica is in sync. The map alone
/// does not show this, because min_up keeps the last server of a pool from being ejected.
bool lacks_primary(const nlohmann::ordered_json& pool, const nlohmann::ordered_json& shard);

/// Adds "shards", "fewest_copies" and "most_copies" to a pool's row, and returns the copies that
/// its shards have now, as "2" or "1-2". REQUIRES: the pool has shards.
std::string add_copies(const nlohmann::ordered_json& pool, nlohmann::ordered_json& row);

/// Prints the shards and the newest failovers, if there are any.
void write_shards(const admin::StatusReply& status, OutputForm form, std::ostream& out);

}  // namespace quorate::cli
