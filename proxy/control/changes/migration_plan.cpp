// Turns an operator's change of a ring into a migration (consensus/cluster/migration.h). The other
// planners plan the change as if no key moved; this file replaces their steps. It also plans the
// commands that change a running migration. Called by plan_operator_command(). Pure.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/config/text_of.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

constexpr const char* kRiskWithoutSaves =
    "the sources delete their copies although the targets may not have saved: until they do, a "
    "power failure loses the migrated keys";

bool may_change_ring(const std::string& action) {
  const auto actions = {"backend add", "backend remove", "backend replace", "backend weight",
                        "pool set"};
  return std::ranges::find(actions, action) != actions.end();
}

/// Returns words that continue "because", or nullopt.
std::optional<std::string> why_keys_stay(const OperatorRequest& request,
                                         const cluster::ClusterMap& map,
                                         const cluster::Pool& pool) {
  if (request.is_alone) return "this proxy is in no [cluster]";
  if (auto why = cluster::why_no_migration(map, pool)) return why;
  if (request.dns_pools.contains(pool.spec.name)) return "the pool takes its backends from DNS";
  const auto lacks_pool = [&](const auto& entry) {
    const cluster::Member& member = entry.second;
    return member.role != cluster::MemberRole::kVoter ||
           (member.has_named_pools &&
            !std::ranges::contains(member.pools, pool.spec.name, &cluster::FilePool::name));
  };
  if (std::ranges::all_of(map.members, lacks_pool)) return "no voter has the pool in its file";
  return request.no_migrate ? std::optional("--no-migrate was given") : std::nullopt;
}

/// Returns the change that gives `pool` the ring and the servers that it has in `after`.
cluster::BeginMigration migration_to(const cluster::ClusterMap& after,
                                     const cluster::ClusterMap& map, const cluster::Pool& pool) {
  const cluster::Pool& next = after.pools.at(pool.serial);
  cluster::BeginMigration begin{pool.serial, cluster::ring_of(map, pool),
                                cluster::ring_of(after, next)};
  for (cluster::BackendSpec spec : definition_of(after, next).backends) {
    const auto node =
        std::ranges::find(begin.ring.nodes, shard_name_of(spec), &cluster::MigrationNode::name);
    if (node == begin.ring.nodes.end()) continue;
    const cluster::Backend* known = cluster::server_of_node(map, pool, node->name);
    if (known != nullptr &&
        (!pool.shards.empty() || !next.shards.empty() || known->spec.address == spec.address))
      continue;
    if (known != nullptr) node->holder = spec.name += ".migrating";
    begin.added.push_back(std::move(spec));
  }
  return begin;
}

void tell_what_stays(OperatorCommand& command, const OperatorRequest& request,
                     const std::string& why) {
  if (request.no_migrate && command.hides_keys) return;  // the plan says it already
  command.consequences.push_back("no key migrates, because " + why +
                                 ": a key that gets another server is missed there");
}

void tell_default_shard(OperatorCommand& command, const cluster::Pool& before,
                        const cluster::Pool& after) {
  const ring::PlacementSpec& was = before.spec.placement;
  const ring::PlacementSpec& is = after.spec.placement;
  if (is.shards_all_keys()) return;
  const auto shown = [&](const std::string& node) {
    return after.shards.empty() ? node : cluster::shown_shard_name(after, node);
  };
  std::string line = fmt::format("the default shard {} has all keys outside {}",
                                 shown(is.default_shard), config::text_of(is.sharded_prefixes));
  if (!was.shards_all_keys() && was.default_shard != is.default_shard)
    line += ", in place of " + shown(was.default_shard);
  command.consequences.push_back(std::move(line));
}

/// Returns true if only a drained default shard is replaced, by the shard that has its keys now.
bool confirms_stand_in(const cluster::BeginMigration& begin) {
  auto from = begin.from;
  std::string& name = from.placement.default_shard;
  if (std::ranges::contains(from.nodes, name, &cluster::MigrationNode::name)) return false;
  name = std::ranges::min(from.nodes, {}, &cluster::MigrationNode::name).name;
  return from == begin.ring;
}

/// Says what stops working if keys that have shared one server are spread over several.
void tell_newly_sharded(OperatorCommand& command, const cluster::BeginMigration& begin) {
  const ring::PlacementSpec& next = begin.ring.placement;
  const bool had_one_node = begin.from.nodes.size() == 1;
  std::vector<std::string> prefixes = next.sharded_prefixes;
  std::erase_if(prefixes, [&](const std::string& prefix) {
    return !had_one_node && begin.from.placement.is_sharded(prefix);
  });
  if (begin.ring.nodes.size() == 1 || prefixes.empty()) return;
  if (next.shards_all_keys()) {
    command.consequences.push_back(fmt::format(
        "the pool has had one server for all keys{}: afterwards, a transaction or a script whose "
        "keys have no common hash tag can get -CROSSSLOT",
        had_one_node ? "" : " that were not sharded"));
  } else {
    command.consequences.push_back(
        "afterwards, a transaction or a script with a key under " + config::text_of(prefixes) +
        " can get -CROSSSLOT, unless all its keys are sharded and have one hash tag");
  }
  command.consequences.push_back(fmt::format(
      "from the cutover on, a script fails in its middle at a {}key that is not in its KEYS and "
      "lacks their hash tag",
      next.shards_all_keys() ? "" : "sharded "));
}

void tell_course(OperatorCommand& command, const cluster::Pool& pool,
                 const cluster::BeginMigration& begin) {
  if (pool.spec.protocol == cluster::Protocol::kMemcached) {
    command.consequences.emplace_back(
        "the new owners are warmed before they get the keys, while clients go on without a pause; "
        "a CAS token from before the cutover may fail");
    return;
  }
  command.consequences.push_back(
      "the keys migrate while clients go on; at the end, commands wait for at most " +
      base::format_duration_ms(begin.max_pause_ms));
  if (begin.is_forced)
    command.consequences.emplace_back(
        "the keys migrate even to a server that persists less than their source");
  if (begin.skips_saves) command.consequences.emplace_back(kRiskWithoutSaves);
  tell_newly_sharded(command, begin);
}

/// `backend drain` and `backend ready` change the ring at once, also where other commands migrate.
OrMessage<OperatorCommand> with_consent_to_hide(OperatorCommand command, OperatorRequest request,
                                                const cluster::ClusterMap& map,
                                                const cluster::Pool& pool) {
  const bool has_consent = std::exchange(request.no_migrate, false);
  const auto named = backend_named(map, request.pool, request.name);
  if (!named.ok() || !pool.shards.empty() || why_keys_stay(request, map, pool) ||
      pool.spec.protocol == cluster::Protocol::kMemcached) {
    return command;
  }
  const bool drains = request.action == "backend drain";
  if (named.value()->spec.spare ||
      drains == (named.value()->state == cluster::BackendState::kDraining)) {
    return command;
  }
  const std::string what =
      drains
          ? "its keys are not found until `backend ready`; `backend remove` would migrate them"
          : "its keys get the values that they had at the drain, and later writes to them are "
            "not found; `backend remove`, and then `backend add --keep-orphans`, would keep those";
  command.consequences.push_back(what);
  if (const ring::PlacementSpec& placement = pool.spec.placement;
      !placement.shards_all_keys() && placement.default_shard == shard_name_of(named.value()->spec))
    command.consequences.emplace_back(
        "it is the default shard, so this holds for all unsharded keys");
  command.hides_keys = true;
  if (has_consent || request.dry_run) return command;
  return base::Failure{what + "; --no-migrate does it anyway"};
}

/// Returns what is left where if the migration ends now, and nothing is deleted.
std::vector<std::string> keys_left_by_force(const cluster::ClusterMap& map,
                                            const cluster::Pool& pool) {
  const bool is_cut_over = pool.migration->state == cluster::MigrationState::kCleaning;
  const admin::MigrationReply migration = *running_migration(map, pool);
  std::vector<std::string> lines = {
      is_cut_over
          ? "clients keep the new ring; the sources keep the migrated keys that they have "
            "not deleted yet, with their values as of the cutover or of their last save"
          : "clients keep the old ring; the targets keep the copies that they have received"};
  const std::vector<std::string>& gone = is_cut_over ? migration.leaving : migration.added;
  if (!gone.empty()) lines.push_back("leaves the pool with these keys: " + listed(gone));
  lines.emplace_back(
      "on the servers of the pool, these keys are orphaned; quorate backend orphans counts them");
  return lines;
}

}  // namespace

bool migrates_keys(const OperatorRequest& request, const cluster::ClusterMap& map,
                   const cluster::Pool& pool) {
  return may_change_ring(request.action) && !why_keys_stay(request, map, pool);
}

OrMessage<OperatorCommand> with_migration(OperatorCommand command, const OperatorRequest& request,
                                          const cluster::ClusterMap& map) {
  const cluster::Pool* pool = map.find_pool(command.pool);
  if (pool != nullptr && (request.action == "backend drain" || request.action == "backend ready"))
    return with_consent_to_hide(std::move(command), request, map, *pool);
  if (pool == nullptr || pool->spec.is_quorum() || pool->migration ||
      !may_change_ring(request.action))
    return command;
  const cluster::ClusterMap after = map_after(command, map);
  const cluster::Pool& next = after.pools.at(pool->serial);
  cluster::BeginMigration begin = migration_to(after, map, *pool);
  // Without any backend on a ring, there are no keys to copy, or there is no place for them.
  if (begin.ring == begin.from || begin.from.nodes.empty() || begin.ring.nodes.empty())
    return command;
  tell_default_shard(command, *pool, next);
  const bool changes_list =
      begin.ring.placement.sharded_prefixes != begin.from.placement.sharded_prefixes;
  if (changes_list && begin.ring.nodes.size() == 1 && begin.ring.nodes == begin.from.nodes)
    return command;  // one node has all keys under any list
  if (confirms_stand_in(begin)) return command;
  std::optional<std::string> why = why_keys_stay(request, map, *pool);
  if (!why) why = cluster::why_no_migration(after, next);
  if (why) {
    tell_what_stays(command, request, *why);
    if (changes_list)
      command.consequences.emplace_back(
          "load the libraries of functions again: their guards have the old list");
    // An operator who has upgraded only some proxies may expect a migration.
    cluster::ClusterMap upgraded = map;
    upgraded.cluster_version = cluster::kNewestClusterVersion;
    command.hides_keys =
        command.hides_keys || migrates_keys(request, upgraded, next) ||
        (request.action == "pool set" && (changes_list || begin.ring.placement.default_shard !=
                                                              begin.from.placement.default_shard));
    if (!command.hides_keys || request.dry_run || request.no_migrate) return command;
    return base::Failure{"keys of pool " + command.pool +
                         " would get other owners without their data, because " + *why +
                         "; --no-migrate does it anyway"};
  }
  if (request.default_pauses_ms.contains(command.pool))
    begin.max_pause_ms = request.default_pauses_ms.at(command.pool);
  begin.max_pause_ms = request.number_or("max_pause_ms", begin.max_pause_ms);
  if (request.keeps_orphans && pool->spec.protocol == cluster::Protocol::kMemcached) {
    return base::Failure{"--keep-orphans is only for Redis: a target of the memcached pool " +
                         command.pool + " first loses its old items"};
  }
  if (request.keeps_orphans) begin.orphans = cluster::OrphanPolicy::kKeep;
  begin.skips_saves = request.skips_saves;
  begin.is_forced = request.force && map.cluster_version >= 4;
  if (const auto refusal = cluster::refusal_for(map, begin)) return base::Failure{refusal->text};
  command.steps.clear();
  cluster::DefinePool settings = definition_of(map, *pool);
  settings.spec = next.spec;
  settings.spec.placement = pool->spec.placement;
  if (settings.spec != pool->spec) command.steps.emplace_back(cluster::Change(settings));
  tell_course(command, *pool, begin);
  command.steps.emplace_back(cluster::Change(std::move(begin)));
  command.awaits = {};
  command.migrates = true;
  return command;
}

std::optional<OperatorCommand> plan_removal_of_new_node(const OperatorRequest& request,
                                                        const cluster::ClusterMap& map) {
  if (request.action != "backend remove") return std::nullopt;
  const auto named = backend_named(map, request.pool, request.name);
  if (!named.ok()) return std::nullopt;
  const cluster::Backend& backend = *named.value();
  const cluster::Pool& pool = map.pools.at(backend.pool);
  const cluster::Shard* shard = cluster::shard_of(map, backend);
  if (!pool.migration || !pool.migration->is_before_cutover() ||
      pool.migration->off_ring != std::vector{shard_name_of(backend.spec)} ||
      (shard != nullptr && !request.whole_shard &&
       cluster::servers_of(map, pool, *shard).size() > 1)) {
    return std::nullopt;
  }
  OperatorCommand command{.dry_run = request.dry_run, .pool = pool.spec.name};
  command.text =
      "remove " + pool.spec.name + "/" + backend.spec.name + ", and so cancel its migration";
  command.steps.emplace_back(
      cluster::Change(cluster::CancelMigration{pool.serial, pool.migration->id}));
  return command;
}

OrMessage<OperatorCommand> plan_migration_cancel(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map,
                                                 const cluster::Pool& pool) {
  if (!pool.migration) return base::Failure{"pool " + pool.spec.name + " has no migration"};
  const cluster::Migration& migration = *pool.migration;
  OperatorCommand command{.dry_run = request.dry_run, .pool = pool.spec.name};
  const cluster::CancelMigration change{
      pool.serial, migration.id, request.force,
      request.force ? "it was ended by force, and nothing was deleted" : ""};
  if (const auto refusal = cluster::refusal_for(map, change)) return base::Failure{refusal->text};
  command.steps.emplace_back(cluster::Change(change));
  command.text = request.force ? "end the migration of " + pool.spec.name + " by force"
                               : cluster::describe(map, change);
  if (request.force && migration.has_copies) {
    command.consequences = keys_left_by_force(map, pool);
  } else {
    command.consequences = {"clients keep the old ring, and the targets keep no copies"};
  }
  return command;
}

OrMessage<OperatorCommand> plan_migration_update(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map,
                                                 const cluster::Pool& pool) {
  if (!pool.migration) return base::Failure{"pool " + pool.spec.name + " has no migration"};
  if (pool.spec.protocol == cluster::Protocol::kMemcached) {
    return base::Failure{"the migration of the memcached pool " + pool.spec.name +
                         " has no pause and no save"};
  }
  const uint32_t max_pause_ms = request.number_or("max_pause_ms", 0);
  if (max_pause_ms == 0 && !request.skips_saves)
    return base::Failure{std::string("--max-pause must be at least 1ms")};
  OperatorCommand command{.dry_run = request.dry_run, .pool = pool.spec.name};
  const cluster::UpdateMigration change{
      pool.serial, pool.migration->id, max_pause_ms, {}, request.skips_saves};
  const auto problem = add_step(command, map, change);
  if (request.skips_saves) command.consequences.emplace_back(kRiskWithoutSaves);
  if (problem) return base::Failure{*problem};
  return command;
}

std::optional<std::string> max_pause_refusal(const config::Settings& settings,
                                             const std::string& pool, uint32_t max_pause_ms) {
  const config::PoolSettings* own = settings.find_pool(pool);
  const base::Duration busy_timeout =
      own != nullptr ? own->limits.busy_timeout : config::PoolSettings().limits.busy_timeout;
  if (2 * std::chrono::milliseconds(max_pause_ms) <= busy_timeout) return std::nullopt;
  return fmt::format(
      "--max-pause is {}, but must be at most {}: half of the busy_timeout of pool {}",
      base::format_duration_ms(max_pause_ms), base::format_duration(busy_timeout / 2), pool);
}

}  // namespace quorate::control
