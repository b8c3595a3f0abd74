// Finds what a change of a pool's ring has left to do: a migration that does not advance, a save
// that fails, and orphaned keys. All come from the map, so every proxy reports them. Called by
// assess(). Pure.
#include <fmt/format.h>

#include <utility>

#include "consensus/base/format.h"
#include "consensus/base/problem.h"
#include "consensus/cluster/changes/saves.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/assessments.h"
#include "proxy/control/incidents/causes.h"
#include "proxy/control/orphans/orphan_schedule.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// The cluster needs this long to end the pause of a dead runner.
constexpr uint64_t kRunnerChangeMs = 2000;
/// A voter that cannot take the migration over reports its problem within this time.
constexpr uint64_t kMaxMsWithoutRunner = 5000;
constexpr uint32_t kMaxMigrationAttempts = 3;

/// Returns why the migration does not advance, or "". Its epoch is `age_ms` old.
std::string why_stuck(const cluster::Migration& migration, uint64_t age_ms) {
  const cluster::MigrationProgress& progress = migration.progress;
  if (!progress.problem.empty())
    return config::printable(base::Problem::of_any_release(progress.problem).text);
  if (migration.is_before_cutover() && progress.attempts > kMaxMigrationAttempts) {
    return fmt::format("it has begun its copy {} times, after failures of servers or runners",
                       progress.attempts);
  }
  const bool lacks_runner =
      migration.runner == cluster::SessionId{} && age_ms > kMaxMsWithoutRunner;
  return lacks_runner ? "no proxy runs it; that needs a voter whose file has the pool" : "";
}

void advise_of_migration(const Situation& situation, const cluster::Pool& pool,
                         Incident& incident) {
  const std::string options = situation.pool_options(pool.spec.name);
  if (!situation.cluster.has_leader) {
    incident.advice = kRestoreLeader;
  } else if (const cluster::MigrationProgress& progress = pool.migration->progress;
             !progress.saving.empty() && !progress.problem.empty()) {
    incident.advice =
        "let that server save, and it goes on; or see what it risks to go on without saves";
    incident.command = "quorate pool migration --no-save --dry-run" + options;
  } else if (pool.migration->is_before_cutover()) {
    incident.advice = "remove the reason, and it goes on; or keep the old ring, which loses no key";
    incident.command = "quorate pool migration --cancel" + options;
  } else if (pool.migration->state == cluster::MigrationState::kCancelling) {
    incident.advice = "remove the reason, and the copies are deleted; or leave them at the targets";
    incident.command = "quorate pool migration --cancel --force" + options;
  } else {
    incident.advice =
        "remove the reason, and it goes on; if a server or its data is lost, read the runbook page "
        "QuorateMigrationStuck, and see the plan of";
    incident.command = "quorate pool migration --cancel --force --dry-run" + options;
  }
}

}  // namespace

std::optional<Finding> assess_migration(const Situation& situation, const cluster::Pool& pool) {
  using enum cluster::MigrationState;
  if (!pool.migration) return std::nullopt;
  const cluster::Migration& migration = *pool.migration;
  const auto seen = situation.epoch_seen_ms.find(migration.epoch);
  const uint64_t age_ms =
      seen != situation.epoch_seen_ms.end() ? elapsed_ms(seen->second, situation.now_ms) : 0;
  Incident incident{.kind = IncidentKind::kMigration, .pool = pool.spec.name};
  if (migration.state == kPaused && age_ms > migration.max_pause_ms + kRunnerChangeMs) {
    incident.severity = Severity::kDown;
    incident.what = "holds all commands";
    incident.why = "the pause of its migration has not ended after " +
                   base::format_duration_ms(migration.max_pause_ms);
    incident.hits_all_proxies = situation.cluster.has_leader;
  } else {
    incident.what = migration.state == kCancelling ? "has not finished cancelling its migration"
                    : migration.state == kCleaning
                        ? "uses its new ring, but has not deleted the keys at their old servers"
                        : "cannot finish its migration yet";
    incident.why = why_stuck(migration, age_ms);
    incident.client_data = config::printable(migration.progress.client_data);
  }
  if (incident.why.empty()) return std::nullopt;
  advise_of_migration(situation, pool, incident);
  return Finding{std::move(incident)};
}

std::optional<Finding> assess_saves(const Situation& situation, const cluster::Pool& pool) {
  for (const cluster::Backend* server : cluster::pending_saves(situation.map, pool)) {
    if (server->saves.problem.empty()) continue;
    return Finding{
        {.kind = IncidentKind::kSave,
         .pool = pool.spec.name,
         .backend = server->spec.address,
         .what = "waits for a server to save",
         .why = server->spec.address + " " + config::printable(server->saves.problem),
         .advice = "remove the reason, and the step that waits goes on; or do without this save, "
                   "and risk stored keys in a power failure",
         .command = "quorate pool save --force" + situation.pool_options(pool.spec.name)},
        Certainty::kAgreed};
  }
  return std::nullopt;
}

std::optional<Finding> assess_orphans(const Situation& situation, const cluster::Pool& pool) {
  if (pool.orphans.since == 0) return std::nullopt;
  const uint64_t count = pool.orphans.count;
  Incident incident{
      .kind = IncidentKind::kOrphans,
      .pool = pool.spec.name,
      .what = count == 0 ? "may have orphaned keys"
                         : (count >= kEnoughOrphans ? "has at least " : "has ") +
                               base::counted(count, "orphaned key"),
      .why = "its ring has changed, and the keys have not moved",
      .advice = "if the pool can do without these keys, delete them with --delete; to count them",
      .command = "quorate backend orphans" + situation.pool_options(pool.spec.name),
      .details = {"clients do not find such keys, which may be the only copies",
                  "their old values come back if the ring changes back"}};
  if (count == 0) {
    incident.details.emplace_back(
        "not every server has been searched; if one cannot be, --ignore ends this incident");
  }
  if (pool.migration) {
    incident.advice = "deal with them after the pool's migration; to see its progress";
    incident.command = "quorate pool migration" + situation.pool_options(pool.spec.name);
  }
  return Finding{std::move(incident), count == 0 ? Certainty::kPassing : Certainty::kAgreed};
}

}  // namespace quorate::control
