#include "proxy/cli/status/shard_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ostream>

#include "consensus/base/format.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

namespace {

std::string replicas_text(const admin::ShardReply& shard) {
  std::string text;
  for (const admin::ReplicaReply& replica : shard.replicas) {
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", replica.address, replica.stage.name);
  }
  return text.empty() ? "-" : text;
}

std::string shard_note(const admin::ShardReply& shard) {
  if (!shard.failover_target.empty()) return shard.failover_target + " is being promoted";
  if (shard.copies == 0) return "does not serve";
  if (shard.only_one_copy) return "only one copy";
  return shard.fencing ? "fences proxies with an old map" : "-";
}

std::string failover_date(const admin::FailoverReply& failover) {
  if (!failover.time) return "-";
  return base::format_date(std::chrono::sys_seconds(std::chrono::seconds(*failover.time)));
}

}  // namespace

bool lacks_primary(const admin::PoolReply& pool, const admin::ShardReply& shard) {
  for (const admin::ReplicaReply& replica : shard.replicas) {
    if (replica.stage == cluster::ReplicaStage::kInSync) return false;
  }
  const auto primary =
      std::ranges::find(pool.backends, shard.primary, &admin::BackendReply::address);
  return primary != pool.backends.end() && (primary->state == admin::BackendStatus::kFailing ||
                                            primary->state == admin::BackendStatus::kEjected);
}

void write_shards(const admin::StatusReply& status, std::ostream& out) {
  Table shards({"POOL", "SHARD", "VIEW", "PRIMARY", "REPLICAS", "COPIES", "NOTE"});
  Table failovers({"POOL", "FAILOVER", "TIME", "SHARD", "CAUSE", "FROM", "TO", "LOST"});
  for (const admin::PoolReply& pool : status.pools) {
    for (const admin::ShardReply& shard : pool.shards) {
      shards.add({pool.name, shard.name, std::to_string(shard.view), shard.primary,
                  replicas_text(shard), std::to_string(shard.copies), shard_note(shard)});
    }
    if (!pool.failovers) continue;
    for (const admin::FailoverReply& one : pool.failovers->newest) {
      failovers.add({pool.name, std::to_string(one.number), failover_date(one), one.shard,
                     one.cause, cell_of(one.from), cell_of(one.to), cell_of(one.lost)});
    }
  }
  shards.write_section(out);
  failovers.write_section(out);
}

}  // namespace quorate::cli
