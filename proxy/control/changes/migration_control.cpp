// Plans the commands that change a running migration: "pool migration cancel", and "pool migration
// set" with "max_pause_ms". Called by plan_operator_command(). Pure.
#include <fmt/format.h>

#include <chrono>

#include "consensus/base/format.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/migration/migration_report.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

OrMessage<const cluster::Pool*> migrating_pool(const OperatorRequest& request,
                                               const cluster::ClusterMap& map) {
  auto pool = pool_named(map, request.pool);
  if (!pool.ok() || pool.value()->migration) return pool;
  return base::Failure{"pool " + pool.value()->spec.name + " has no migration"};
}

/// Returns what is left where if the migration ends now, and nothing is deleted.
std::vector<std::string> keys_left_by_force(const cluster::ClusterMap& map,
                                            const cluster::Pool& pool) {
  const bool is_cut_over = pool.migration->state == cluster::MigrationState::kCleaning;
  const admin::MigrationReply migration = *running_migration(map, pool);
  std::vector<std::string> lines = {
      is_cut_over
          ? "clients keep the new ring; the sources keep the migrated keys that they have "
            "not deleted yet, with their values as of the cutover"
          : "clients keep the old ring; the targets keep the copies that they have received"};
  const std::vector<std::string>& gone = is_cut_over ? migration.leaving : migration.added;
  if (!gone.empty()) lines.push_back("leaves the pool with these keys: " + listed(gone));
  lines.emplace_back(
      "on the servers of the pool, these keys are orphaned; quorate backend orphans counts them");
  return lines;
}

}  // namespace

OrMessage<OperatorCommand> plan_migration_cancel(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map) {
  const auto found = migrating_pool(request, map);
  if (!found.ok()) return base::Failure{found.error()};
  const cluster::Pool& pool = *found.value();
  const cluster::Migration& migration = *pool.migration;
  OperatorCommand command;
  command.dry_run = request.dry_run;
  command.pool = pool.spec.name;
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

OrMessage<OperatorCommand> plan_max_pause(const OperatorRequest& request,
                                          const cluster::ClusterMap& map) {
  const auto found = migrating_pool(request, map);
  if (!found.ok()) return base::Failure{found.error()};
  const cluster::Pool& pool = *found.value();
  const uint32_t max_pause_ms = request.number_or("max_pause_ms", 0);
  if (max_pause_ms == 0) return base::Failure{std::string("--max-pause must be at least 1ms")};
  OperatorCommand command;
  command.dry_run = request.dry_run;
  command.pool = pool.spec.name;
  const auto problem = add_step(
      command, map, cluster::UpdateMigration{pool.serial, pool.migration->id, max_pause_ms});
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
