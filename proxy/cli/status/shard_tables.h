// The tables that `status` prints for pools with shards.
#pragma once

#include <iosfwd>

#include "proxy/admin/status_reply.h"

namespace quorate::cli {

/// Returns true if the shard's primary does not answer, and no replica is in sync. The map alone
/// does not show this, because min_up keeps the last server of a pool from being ejected.
bool lacks_primary(const admin::PoolReply& pool, const admin::ShardReply& shard);

/// Prints the shards and the newest failovers, if there are any.
void write_shards(const admin::StatusReply& status, std::ostream& out);

}  // namespace quorate::cli
