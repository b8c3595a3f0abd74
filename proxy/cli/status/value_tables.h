// What `quorate status` and `quorate top` show about the key policies of pools.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"

namespace quorate::cli {

struct CountsTable {
  std::vector<std::string> heading;
  std::vector<std::vector<std::string>> rows{};
};

/// The tables of the codec, the leases and the near cache.
class PolicyTables {
 public:
  void add(const std::string& pool, const admin::PolicyCountsReply& counts);
  std::vector<CountsTable> with_rows() const;

 private:
  CountsTable values_{{"POOL", "WRITTEN-SINCE-START", "SAVED-BY-COMPRESSION", "DECODE-ERRORS"}};
  CountsTable leases_{
      {"POOL", "LEASE-WAITS-SINCE-START", "FILLS-STORED", "DROPPED", "SHORT", "UNLEASED"}};
  CountsTable near_cache_{{"POOL", "NEAR-CACHE-HIT-RATE", "SINCE-START", "ENTRIES", "MEMORY"}};
};

/// Writes a line for each rollout that is not complete.
void write_rollouts(const admin::StatusReply& status, std::ostream& out);
/// These two write nothing if no pool has a list of prefixes.
void write_listed_prefixes(const admin::StatusReply& status, std::ostream& out);
void write_counts_tables(const admin::StatusReply& status, std::ostream& out);

}  // namespace quorate::cli
