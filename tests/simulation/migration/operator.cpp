#include "tests/simulation/migration/operator.h"

#include <algorithm>
#include <utility>

namespace quorate::migration_simulation {
namespace {

/// Most are rings with few points, because the others take long to build.
ring::PlacementSpec some_placement(Scheduler& scheduler) {
  using enum ring::Distribution;
  if (scheduler.one_in(100)) return {.hash = ring::HashKind::kMd5, .distribution = kKetama};
  if (scheduler.one_in(4)) return {.distribution = kModula};
  ring::PlacementSpec spec{.points = static_cast<uint32_t>(2 + scheduler.below(6))};
  if (!scheduler.one_in(3)) return spec;
  spec.sharded_prefixes.clear();
  for (size_t key = 0; key < kKeys; ++key) {
    if (scheduler.one_in(2)) spec.sharded_prefixes.push_back(key_name(key));
  }
  return spec;
}

void add_servers(std::vector<cluster::BackendSpec>& specs, const std::string& node, size_t primary,
                 uint32_t weight, bool has_replicas) {
  specs.push_back({.name = node, .address = address_of(primary), .weight = weight});
  if (!has_replicas) return;
  specs.push_back(
      {.name = node + "r", .address = address_of(primary ^ 1), .weight = weight, .shard = node});
}

std::string some_name(Scheduler& scheduler, size_t group) {
  return {static_cast<char>('a' + scheduler.below(26)), static_cast<char>('0' + group)};
}

}  // namespace

cluster::ClusterMap first_map(Scheduler& scheduler) {
  using enum cluster::Consistency;
  constexpr std::array kModes{kNone, kNone, kAsync, kAll};
  cluster::DefinePool pool{
      .spec = {.name = "p", .consistency = kModes[scheduler.below(kModes.size())], .min_up = 0}};
  pool.spec.placement = some_placement(scheduler);
  pool.spec.detection.interval_ms = 10;
  for (size_t group = 0, groups = 1 + scheduler.below(3); group < groups; ++group) {
    add_servers(pool.backends, some_name(scheduler, group), 2 * group, 1,
                pool.spec.consistency != kNone);
  }
  cluster::ClusterMap map{.cluster = {1, 2}, .cluster_version = cluster::kNewestClusterVersion};
  ASSERT(cluster::apply(map, 1, pool).ok());
  return map;
}

std::vector<size_t> Operator::migrate() {
  const Ring present = present_ring();
  Ring wanted = present;
  if (!former_.nodes.empty() && site_.latest().pool().last_migration.is_done &&
      scheduler_.one_in(2)) {
    ++scheduler_.counts[kMigrationsBack];
    wanted = former_;
  } else {
    do edit(wanted, present);
    while (scheduler_.one_in(3));
  }
  if (std::string& name = wanted.placement.default_shard;
      !wanted.placement.shards_all_keys() &&
      std::ranges::count(wanted.nodes, name, &Node::name) == 0) {
    name = wanted.nodes[scheduler_.below(wanted.nodes.size())].name;
  }
  former_ = present;
  has_cancelled_ = false;
  const cluster::BeginMigration change = plan(wanted, present);
  const group::Outcome outcome = site_.commit(change);
  if (const auto* refused = std::get_if<group::Refused>(&outcome))
    throw Violation{"a migration is refused: " + refused->text};
  std::vector<size_t> groups;
  for (const cluster::BackendSpec& spec : change.added) {
    if (spec.shard.empty()) groups.push_back(server_at(spec.address) / 2);
  }
  return groups;
}

Operator::Ring Operator::present_ring() const {
  const Version& version = site_.latest();
  const cluster::MigrationRing used = cluster::ring_of(version.map, version.pool());
  Ring ring{used.placement, {}};
  for (const cluster::MigrationNode& node : used.nodes)
    ring.nodes.push_back({node.name, node.weight, version.group_of(node.name)});
  return ring;
}

void Operator::edit(Ring& wanted, const Ring& present) {
  const auto has = [&](const auto& value, auto field) {
    return std::ranges::count(wanted.nodes, value, field) +
               std::ranges::count(present.nodes, value, field) !=
           0;
  };
  const size_t group = scheduler_.below(kGroups);
  const std::string name = some_name(scheduler_, group);
  const auto node =
      wanted.nodes.begin() + static_cast<ptrdiff_t>(scheduler_.below(wanted.nodes.size()));
  if (!has(group, &Node::group) && !has(name, &Node::name)) {
    if (!site_.has_replicas() && scheduler_.one_in(3)) {
      node->group = group;
    } else {
      wanted.nodes.push_back({name, 1, group});
    }
  } else if (wanted.nodes.size() > 1 && scheduler_.one_in(2)) {
    wanted.nodes.erase(node);
  } else if (scheduler_.one_in(3)) {
    wanted.placement = some_placement(scheduler_);
  } else {
    node->weight = node->weight == 1 ? 3 : 1;
  }
}

cluster::BeginMigration Operator::plan(const Ring& wanted, const Ring& present) {
  cluster::BeginMigration change{
      .pool = kPool,
      .from = cluster::ring_of(site_.latest().map, site_.latest().pool()),
      .ring = {wanted.placement, {}},
      .orphans =
          scheduler_.one_in(2) ? cluster::OrphanPolicy::kKeep : cluster::OrphanPolicy::kRefuse};
  const auto add = [&](const Node& node, const std::string& holder, bool is_new) {
    change.ring.nodes.push_back({node.name, node.weight, holder});
    if (!is_new) return;
    add_servers(change.added, holder, site_.oracle.primary_of(node.group).server, node.weight,
                site_.has_replicas());
  };
  // The nodes that stay keep their order, and new ones follow.
  for (const Node& old : present.nodes) {
    const auto node = std::ranges::find(wanted.nodes, old.name, &Node::name);
    if (node == wanted.nodes.end()) continue;
    const bool is_replaced = node->group != old.group;
    scheduler_.counts[kReplacements] += is_replaced ? 1 : 0;
    add(*node, is_replaced ? old.name + "+" : old.name, is_replaced);
  }
  for (const Node& node : wanted.nodes) {
    if (std::ranges::count(present.nodes, node.name, &Node::name) == 0) add(node, node.name, true);
  }
  return change;
}

void Operator::cancel(bool force) {
  const std::optional<cluster::Migration>& migration = site_.latest().pool().migration;
  if (!migration || (!force && migration->state == cluster::MigrationState::kCleaning)) return;
  has_cancelled_ = true;
  ++scheduler_.counts[kCancellations];
  site_.commit(cluster::CancelMigration{kPool, migration->id, force});
}

void Operator::set_max_pause(uint32_t milliseconds) {
  const std::optional<cluster::Migration>& migration = site_.latest().pool().migration;
  if (migration) site_.commit(cluster::UpdateMigration{kPool, migration->id, milliseconds});
}

void Operator::read_status() {
  const std::optional<cluster::Migration>& migration = site_.latest().pool().migration;
  if (!migration || migration->progress.problem.empty()) return;
  scheduler_.say("status: %s", migration->progress.problem.c_str());
  if (migration->max_pause_ms != cluster::kDefaultMaxPauseMs) {
    set_max_pause(cluster::kDefaultMaxPauseMs);
  } else if (!migration->progress.saving.empty() && site_.servers.forbid_saves()) {
    ++scheduler_.counts[kSkippedSaves];
    site_.commit(cluster::UpdateMigration{.pool = kPool, .id = migration->id, .skips_saves = true});
  } else if (!migration->lost_nodes.empty()) {  // without that record, the cleanup must end
    ++scheduler_.counts[kStoppedCleanups];
    cancel(true);
  }
}

void Operator::check_end() const {
  const cluster::EndedMigration& ended = site_.latest().pool().last_migration;
  const std::string& reason = ended.progress.problem;
  if (ended.is_done || has_cancelled_ || reason == kOutOfMemory) return;
  if (reason.empty() || !site_.oracle.allows_orphans())
    throw Violation{"a migration has ended without a reason"};
}

}  // namespace quorate::migration_simulation
