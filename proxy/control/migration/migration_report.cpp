#include "proxy/control/migration/migration_report.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/problem.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::control {

namespace {

admin::MigrationReply reply_with_progress(uint64_t id,
                                          common::OpenEnum<admin::MigrationStatus> state,
                                          const cluster::MigrationProgress& progress) {
  return {.id = id,
          .state = std::move(state),
          .keys_to_scan = progress.keys_to_scan,
          .keys_scanned = progress.keys_scanned,
          .keys_copied = progress.keys_copied,
          .keys_deleted = progress.keys_deleted,
          .round_ms = progress.round_ms,
          .pause_ms = progress.pause_ms,
          .attempts = progress.attempts,
          .pauses = progress.pauses,
          .problem = base::Problem::of_any_release(progress.problem).text};
}

/// Returns the address of each node that `ring` has, and `without` lacks.
std::vector<std::string> addresses_only_in(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool,
                                           const cluster::MigrationRing& ring,
                                           const cluster::MigrationRing& without) {
  std::vector<std::string> addresses;
  for (const cluster::MigrationNode& node : ring.nodes) {
    if (std::ranges::count(without.nodes, node.holder, &cluster::MigrationNode::holder) != 0)
      continue;
    if (const cluster::Backend* server = server_of_node(map, pool, node.holder))
      addresses.push_back(server->spec.address);
  }
  return addresses;
}

}  // namespace

std::optional<admin::MigrationReply> running_migration(const cluster::ClusterMap& map,
                                                       const cluster::Pool& pool) {
  if (!pool.migration) return std::nullopt;
  const cluster::Migration& migration = *pool.migration;
  admin::MigrationReply reply = reply_with_progress(
      migration.id, common::OpenEnum<admin::MigrationStatus>(to_string(migration.state)),
      migration.progress);
  if (const auto runner = map.sessions.find(migration.runner); runner != map.sessions.end())
    reply.runner = runner->second.name;
  reply.max_pause_ms = migration.max_pause_ms;
  cluster::MigrationRing before = ring_of(map, pool);
  cluster::MigrationRing after = migration.other;
  if (migration.state == cluster::MigrationState::kCleaning) std::swap(before, after);
  reply.added = addresses_only_in(map, pool, after, before);
  reply.leaving = addresses_only_in(map, pool, before, after);
  for (const cluster::MigrationNode& node : after.nodes) {
    const auto old = std::ranges::find(before.nodes, node.name, &cluster::MigrationNode::name);
    if (old == before.nodes.end() || old->weight == node.weight) continue;
    reply.weights.push_back(
        {.name = pool.shards.empty() ? node.name : cluster::shown_shard_name(node.name),
         .from = old->weight,
         .to = node.weight});
  }
  return reply;
}

std::optional<admin::MigrationReply> last_migration(const cluster::Pool& pool) {
  const cluster::EndedMigration& ended = pool.last_migration;
  if (ended.id == 0) return std::nullopt;
  return reply_with_progress(
      ended.id, ended.is_done ? admin::MigrationStatus::kDone : admin::MigrationStatus::kCancelled,
      ended.progress);
}

bool is_off_ring(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const auto& migration = map.pools.at(backend.pool).migration;
  return migration && std::ranges::count(migration->off_ring, shard_name_of(backend.spec)) != 0;
}

}  // namespace quorate::control
