// What `quorate status` and `quorate top` show about the key policies of pools.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

/// The tables of the codec, the leases and the near cache.
class PolicyTables {
 public:
  void add(const std::string& pool, const admin::PolicyCountsReply& counts);
  std::vector<Table> all() const { return {values_, leases_, near_cache_}; }

 private:
  Table values_{{"POOL", "WRITTEN-SINCE-START", "SAVED-BY-COMPRESSION", "DECODE-ERRORS"}};
  Table leases_{
      {"POOL", "LEASE-WAITS-SINCE-START", "FILLS-STORED", "DROPPED", "SHORT", "UNLEASED"}};
  Table near_cache_{{"POOL", "NEAR-CACHE-HIT-RATE", "SINCE-START", "ENTRIES", "MEMORY"}};
};

/// Writes a line for each rollout that is not complete, and for each pool that waits for a save.
void write_rollouts(const admin::StatusReply& status, std::ostream& out);
/// These two write nothing if no pool has a list of prefixes.
void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out);
void write_counts_tables(const admin::StatusReply& status, std::ostream& out);

}  // namespace quorate::cli
