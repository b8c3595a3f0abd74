#include "proxy/control/migration/migration_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/problem.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/control/metrics/metrics_page.h"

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
    if (std::ranges::contains(without.nodes, node.holder, &cluster::MigrationNode::holder))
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
  if (const auto runner = map.sessions.find(migration.runner); runner != map.sessions.end()) {
    reply.runner = runner->second.name;
    reply.saving = migration.progress.saving;
  }
  if (pool.spec.protocol == cluster::Protocol::kRedis) reply.max_pause_ms = migration.max_pause_ms;
  cluster::MigrationRing before = ring_of(map, pool);
  cluster::MigrationRing after = migration.other;
  if (migration.state == cluster::MigrationState::kCleaning) std::swap(before, after);
  reply.added = addresses_only_in(map, pool, after, before);
  reply.leaving = addresses_only_in(map, pool, before, after);
  for (const cluster::MigrationNode& node : after.nodes) {
    const auto old = std::ranges::find(before.nodes, node.name, &cluster::MigrationNode::name);
    if (old == before.nodes.end() || old->weight == node.weight) continue;
    reply.weights.push_back(
        {.name = pool.shards.empty() ? node.name : cluster::shown_shard_name(pool, node.name),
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
  return migration && std::ranges::contains(migration->off_ring, shard_name_of(backend.spec));
}

std::string render_migration_metrics(const cluster::ClusterMap& map) {
  using enum cluster::MigrationState;
  MetricsPage page;
  const auto label_of = [](const cluster::Pool& pool) {
    return "pool=\"" + escaped(pool.spec.name) + '"';
  };
  page.family("quorate_orphaned_keys",
              "Keys on servers that do not own them, as last counted after a change of the ring.");
  std::vector<const cluster::Pool*> pools;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum()) page.sample(label_of(pool), pool.orphans.count);
    if (!why_no_migration(map, pool)) pools.push_back(&pool);
  }
  page.family("quorate_migration_state", "1 for the state of the pool's migration.");
  for (const cluster::Pool* pool : pools) {
    for (const auto state : {kCopying, kPaused, kCleaning, kCancelling}) {
      page.sample(fmt::format("{},state=\"{}\"", label_of(*pool), to_string(state)),
                  pool->migration && pool->migration->state == state ? 1 : 0);
    }
  }
  const auto render = [&](std::string_view name, std::string_view help, auto value_of) {
    page.family(name, help);
    for (const cluster::Pool* pool : pools) {
      page.sample(label_of(*pool), value_of(pool->migration ? pool->migration->progress
                                                            : pool->last_migration.progress));
    }
  };
  render("quorate_migration_keys_copied_total", "Keys that the newest migration has copied.",
         [](const auto& progress) { return progress.keys_copied; });
  render("quorate_migration_attempts_total", "Times that the newest migration has begun its copy.",
         [](const auto& progress) { return progress.attempts; });
  render("quorate_migration_pause_seconds", "Length of the last pause of the newest migration.",
         [](const auto& progress) { return progress.pause_ms / 1000.0; });
  return page.take();
}

}  // namespace quorate::control
