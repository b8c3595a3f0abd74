#include "proxy/cli/change/await_migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/format.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

constexpr uint32_t kMigrationBarWidth = 20;
constexpr std::chrono::minutes kMaxTimeWithProblem{1};
constexpr std::chrono::seconds kMaxTimeWithoutStatus{20};

bool deletes_keys(const admin::MigrationReply& migration) {
  return migration.state == admin::MigrationStatus::kCleaning ||
         migration.state == admin::MigrationStatus::kCancelling;
}

}  // namespace

std::string migration_summary(const admin::MigrationReply& migration) {
  std::string text = migration.state.name + ", ";
  if (!migration.saving.empty())
    return text + "waits for the save of " + config::printable(migration.saving);
  if (deletes_keys(migration))
    return text + base::counted(migration.keys_deleted, "key") + " deleted";
  text += base::counted(migration.keys_copied, "key") + " copied";
  if (migration.round_ms != 0)
    text += ", last round " + base::format_duration_ms(migration.round_ms);
  if (migration.attempts > 1) text += fmt::format(", attempt {}", migration.attempts);
  return text;
}

JobStatus MigrationWait::on_status(const admin::StatusReply* status, base::Duration waited) {
  const admin::PoolReply* pool = nullptr;
  if (status != nullptr && status->cluster.epoch >= id_) {
    const auto found = std::ranges::find(status->pools, pool_, &admin::PoolReply::name);
    if (found != status->pools.end()) pool = &*found;
  }
  if (pool == nullptr) {
    if (waited - answered_at_ < kMaxTimeWithoutStatus) return {};
    return {
        .exit_code = kExitUnreachable,
        .message = fmt::format("quorate: no proxy reports the migration of pool {0}. It does not "
                               "need this command\nnext: quorate pool migration -p {0}, at a "
                               "proxy that serves the pool\n",
                               pool_)};
  }
  answered_at_ = waited;
  if (id_ == 0 && !pool->migration) return {.exit_code = kExitOk};
  if (id_ == 0) id_ = pool->migration->id;
  if (!pool->migration || pool->migration->id != id_) return on_end(pool->last_migration);
  const admin::MigrationReply& migration = *pool->migration;
  const std::string problem = !status->cluster.has_leader  ? "the proxy hears no leader"
                              : !migration.problem.empty() ? config::printable(migration.problem)
                              : migration.runner.empty()   ? "no proxy runs the migration yet"
                                                           : "";
  return unless_stuck(progress_of(migration, waited), problem, waited);
}

JobStatus MigrationWait::on_end(const std::optional<admin::MigrationReply>& last) const {
  if (!last || last->id != id_) {
    return {.exit_code = kExitFailed,
            .message = "quorate: the migration of pool " + pool_ +
                       " has ended, but its result is no longer known; quorate backend list shows "
                       "the ring\n"};
  }
  const bool is_done = last->state == admin::MigrationStatus::kDone;
  const int exit_code = is_done == (goal_ == Goal::kDone) ? kExitOk : kExitFailed;
  const std::string reason = last->problem.empty() ? "" : ": " + config::printable(last->problem);
  if (is_done) {
    const bool has_paused = last->pauses != 0 || last->pause_ms != 0;
    const std::string pause =
        has_paused ? ", paused for " + base::format_duration_ms(last->pause_ms) : "";
    return {.exit_code = exit_code,
            .message = fmt::format("pool {} uses the new ring ({} copied{}){}\n", pool_,
                                   base::counted(last->keys_copied, "key"), pause, reason)};
  }
  return {.exit_code = exit_code,
          .message = fmt::format("{}the migration of pool {} was cancelled{}\n",
                                 exit_code == kExitOk ? "" : "quorate: ", pool_, reason)};
}

std::string MigrationWait::progress_of(const admin::MigrationReply& migration,
                                       base::Duration waited) {
  const bool deletes = deletes_keys(migration);
  if (std::exchange(bar_deletes_, deletes) != deletes) bar_ = MoveProgress("keys scanned");
  if (migration.keys_scanned >= migration.keys_to_scan) return migration_summary(migration);
  bar_.on_done(migration.keys_scanned, migration.keys_to_scan,
               std::chrono::duration<double>(waited).count());
  return migration.state.name + " " + bar_.text(kMigrationBarWidth);
}

JobStatus MigrationWait::unless_stuck(std::string progress, const std::string& problem,
                                      base::Duration waited) {
  if (problem.empty()) {
    advanced_at_ = waited;
    return {.progress = std::move(progress)};
  }
  if (waited - advanced_at_ < kMaxTimeWithProblem) return {.progress = "waiting: " + problem};
  return {
      .exit_code = kExitFailed,
      .message = fmt::format("quorate: the migration of pool {0} does not advance: {1}\nthe "
                             "cluster keeps trying. quorate status says what to do, and quorate "
                             "pool migration -p {0} shows the progress\n",
                             pool_, problem)};
}

int await_migration(const std::string& admin, MigrationWait wait, bool terminal,
                    std::ostream& err) {
  const auto poll = [&](base::Duration waited) {
    const auto status = poll_status(admin);
    return wait.on_status(status ? &*status : nullptr, waited);
  };
  return await_job({.poll = poll, .interval = std::chrono::milliseconds(250), .redraws = terminal},
                   err);
}

}  // namespace quorate::cli
