#include "tests/simulation/migration/site.h"

#include <utility>

#include "consensus/cluster/cluster_codec.h"

namespace quorate::migration_simulation {
namespace {

using cluster::MigrationState;

/// Places the keys as a proxy's plan does, and so without the code of migrations.
Owners owners_in(const cluster::PoolView& view) {
  std::vector<ring::RingNode> nodes;
  for (const cluster::BackendView& one : view.nodes) nodes.push_back(one.node);
  const ring::Placement placement = ring::Placement::build(view.spec, nodes);
  Owners owners{};
  for (size_t key = 0; key < kKeys; ++key)
    owners[key] = server_at(view.nodes[*placement.explain(key_name(key)).node].address) / 2;
  return owners;
}

void check_map(const Version& version) {
  if (auto problem = cluster::problem_with(version.map)) throw Violation{"the map has " + *problem};
  const auto decoded = cluster::decode_map(cluster::encode(version.map));
  if (!decoded || decoded.value() != version.map) throw Violation{"the codec changes the map"};
  if (owners_in(view_of(version.map, version.pool())) != version.owners)
    throw Violation{"keys have changed their owner without a cutover"};
}

}  // namespace

Version::Version(cluster::ClusterMap its_map, const Version* before) : map(std::move(its_map)) {
  const bool is_cutover = before != nullptr && before->is_in(MigrationState::kPaused) &&
                          is_in(MigrationState::kCleaning);
  owners = before == nullptr || is_cutover ? owners_in(view_of(map, pool())) : before->owners;
  if (before != nullptr) at_pause = before->at_pause;
  for (size_t group = 0; group < kGroups; ++group) primaries[group] = 2 * group;
  for (const cluster::Shard& shard : pool().shards) {
    const size_t primary = server_of(shard.primary.backend);
    primaries[primary / 2] = primary;
    for (const cluster::ShardReplica& replica : shard.replicas) {
      if (replica.stage == cluster::ReplicaStage::kInSync)
        replicas[primary / 2] = server_of(replica.server.backend);
    }
  }
}

Site::Site(Scheduler& its_scheduler, Version first)
    : scheduler(its_scheduler),
      servers(scheduler),
      oracle(servers, first.owners),
      checks_maps_(scheduler.one_in(16)) {
  versions_.push_back(std::move(first));
}

group::Outcome Site::commit(const cluster::Change& change) {
  const Version& before = latest();
  cluster::ClusterMap map = before.map;
  const auto applied = cluster::apply(map, map.index + 1, change);
  if (scheduler.is_verbose()) {
    scheduler.say("%s: %s", describe(before.map, change).c_str(),
                  applied ? ("epoch " + std::to_string(applied.value().epoch)).c_str()
                          : applied.error().text.c_str());
  }
  if (!applied) return group::Refused{group::Refused::Reason::kRejected, applied.error().text};
  versions_.emplace_back(std::move(map), &before);
  if (checks_maps_) check_map(latest());
  judge(before, change);
  check();
  if (on_commit) on_commit(latest());
  return group::Done{latest().map.index, applied.value().id, applied.value().epoch};
}

void Site::judge(const Version& before, const cluster::Change& change) {
  Version& now = versions_.back();
  const bool was_paused = before.is_in(MigrationState::kPaused);
  if (!before.pool().migration && now.pool().migration) oracle.on_begin();
  if (before.pool().migration && now.pool().migration &&
      now.pool().migration->lost_nodes != before.pool().migration->lost_nodes &&
      !oracle.has_new_primary()) {
    throw Violation{"a loss is recorded, but no target has restarted"};
  }
  if (!was_paused && now.is_in(MigrationState::kPaused)) {
    now.at_pause = oracle.lineages();
    oracle.on_pause();
  } else if (was_paused && now.is_in(MigrationState::kCleaning)) {
    ++scheduler.counts[kCutovers];
    oracle.on_cutover(now.owners, now.at_pause, replicas_in_sync(),
                      now.pool().migration->skips_saves);
  } else if (was_paused && now.is_in(MigrationState::kCopying)) {
    ++scheduler.counts[kResumes];
  }
  const auto* end = std::get_if<cluster::EndMigration>(&change);
  if (end != nullptr && !end->progress.problem.empty()) oracle.allow_orphans();
  for (size_t key = 0; key < kKeys && end != nullptr && !before.pool().migration->skips_saves;
       ++key)
    oracle.on_source_gone(key);
  if (now.pool().orphans == before.pool().orphans) return;
  const auto* cancel = std::get_if<cluster::CancelMigration>(&change);
  if (cancel == nullptr || !cancel->force) throw Violation{"the map reports orphaned keys"};
  oracle.allow_orphans();
}

bool Site::is_in_sync(const Process& process) const {
  return latest().replicas[process.group()] == process.server &&
         process.primary == &oracle.primary_of(process.group());
}

std::vector<Process*> Site::replicas_in_sync() {
  std::vector<Process*> replicas;
  for (const std::optional<size_t>& server : latest().replicas) {
    if (server && is_in_sync(servers[*server]))
      replicas.push_back(&servers.replicate(servers[*server]));
  }
  return replicas;
}

void Site::check() {
  oracle.check_owners();
  for (size_t group = 0; group < kGroups; ++group) oracle.check_files(oracle.primary_of(group));
  for (const Process* replica : replicas_in_sync()) oracle.check_files(*replica);
  if (latest().pool().migration) return;
  for (size_t group = 0; group < kGroups; ++group) oracle.check_no_copies(oracle.primary_of(group));
  for (const Process* replica : replicas_in_sync()) oracle.check_no_copies(*replica);
}

}  // namespace quorate::migration_simulation
