#include "proxy/control/shards/forgery.h"

#include <algorithm>

#include "backends/redis/connection_names.h"
#include "backends/redis/handshake.h"
#include "backends/redis/server_progress.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/resp_tree.h"
#include "consensus/cluster/mark_check.h"

namespace quorate::control {
namespace {

/// The replies in front of those of a plain look: MULTI, EXEC, WATCH and CONFIG GET.
constexpr size_t kRepliesOfCondition = 4;

bool writes_no_marks(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Pool& pool = map.pools.at(backend.pool);
  const cluster::Shard* shard = shard_of(map, backend);
  return shard == nullptr || pool.is_released() ||
         (!shard->is_open() && !has_shard_replicas(pool.spec.consistency));
}

bool is_refused_by_workers(const cluster::ClusterMap& map, const cluster::Backend& backend,
                           const OwnKeys& seen) {
  uint32_t known_fence = 0;
  return seen.mark && !mark_check_of(map, backend).judge(seen.mark, known_fence).refusal.empty();
}

}  // namespace

redis::Pipeline ask_for_own_keys(const std::string& fence_name, bool is_conditional) {
  redis::Pipeline commands;
  if (is_conditional) {
    commands.add({"mULTI"});  // an empty transaction ends the last WATCH
    commands.add({"eXEC"});
    commands.add({"wATCH", cluster::kViewKey, redis::kMigrationFenceKey});
    commands.add({"CONFIG", "GET", cluster::kClaimSetting});
  }
  redis::ask_for_mark(commands);
  commands.add({"zSCORE", redis::kMigrationFenceKey, fence_name});
  commands.add({"iNFO", "server"});
  commands.add({"iNFO", "replication"});
  return commands;
}

OwnKeys read_own_keys(std::span<const std::string> replies, bool is_conditional) {
  const auto is_error = [](const std::string& reply) { return reply.starts_with('-'); };
  OwnKeys seen;
  if (is_conditional) {
    const std::string& claim = replies[kRepliesOfCondition - 1];
    seen.is_watched = std::ranges::none_of(replies.first(kRepliesOfCondition - 1), is_error) &&
                      !redis::is_transient_error(claim);
    const auto setting = wire::parse_resp_tree(claim);
    if (setting.ok() && setting.value().elements.size() == 2)
      seen.claim = cluster::parse_claim(setting.value().elements[1].text);
    replies = replies.subspan(kRepliesOfCondition);
  }
  const redis::ServerProgress server = redis::read_progress(replies[2] + replies[3]);
  const bool hides_mark = is_error(replies[0]) && !replies[0].starts_with("-WRONGTYPE");
  if (hides_mark || server.run_id.empty() || !server.is_primary) return seen;
  // A server that has copied other data shows that stream as its former one.
  seen.data = redis::sanitized(server.run_id + ' ' + server.former_stream);
  seen.mark = redis::mark_in(replies[0]);
  seen.fence = redis::migration_fence_in(replies[1]);
  return seen;
}

bool is_newly_unmarked(const cluster::ClusterMap& map, const cluster::Backend& backend,
                       const OwnKeys& seen) {
  return !seen.data.empty() && seen.data != backend.unmarked_data &&
         writes_no_marks(map, backend) && !is_refused_by_workers(map, backend, seen);
}

bool needs_claim(const cluster::ClusterMap& map, const cluster::Backend& backend,
                 const OwnKeys& seen) {
  return map.generation > 1 && map.pools.at(backend.pool).migration_fence != 0 &&
         writes_no_marks(map, backend) && !seen.data.empty() && !is_of_others(map, seen.claim) &&
         seen.claim.generation != map.generation;
}

redis::Pipeline repair_of(const cluster::ClusterMap& map, const cluster::Backend& backend,
                          const OwnKeys& seen) {
  redis::Pipeline commands;
  if (seen.data.empty() || is_of_newer_generation(map, seen.claim)) return commands;
  const cluster::Pool& pool = map.pools.at(backend.pool);
  const bool is_mark_forged = writes_no_marks(map, backend) && seen.data == backend.unmarked_data &&
                              is_refused_by_workers(map, backend, seen) &&
                              !(seen.claim && seen.claim.cluster == seen.mark->origin.cluster.high);
  const bool is_fence_forged =
      seen.fence > pool.migration_fence && !backend.join_refusal.foreign.origin;
  if (!is_mark_forged && !is_fence_forged) return commands;
  commands.add({"mULTI"});
  if (is_mark_forged) commands.add({"dEL", cluster::kViewKey});
  const std::string name = cluster::fence_name_of(map, pool);
  if (is_fence_forged && pool.migration_fence == 0) {
    commands.add({"zREM", redis::kMigrationFenceKey, name});
  } else if (is_fence_forged) {
    commands.add({"zADD", redis::kMigrationFenceKey, std::to_string(pool.migration_fence), name});
  }
  commands.add({"eXEC"});
  return commands;
}

}  // namespace quorate::control
