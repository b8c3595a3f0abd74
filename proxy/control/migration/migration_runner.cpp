#include "proxy/control/migration/migration_runner.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/control/migration/cache_attempt.h"
#include "proxy/control/migration/migration_attempt.h"
#include "proxy/control/mutation.h"

namespace quorate::control {

namespace {

constexpr std::chrono::milliseconds kReportInterval{1000};
/// The leader tries first, so that the voters do not all connect to the servers.
constexpr std::chrono::milliseconds kFollowerDelay{500};
/// Longer than kFollowerDelay, so that another voter gets its turn.
constexpr std::chrono::milliseconds kDelayAfterFailure{1000};
constexpr std::chrono::milliseconds kDelayOfWait{100};
/// A new server needs some time for its health checks and its replicas.
constexpr std::chrono::milliseconds kFailureBeforeProblem{3000};
constexpr uint32_t kAttemptsWithoutBackoff = 3;
/// If attempts keep failing, the last failure stays the problem until an attempt has lasted so
/// long.
constexpr std::chrono::seconds kTimeOfLastFailure{15};

/// Each attempt reads all keys again, so attempts that keep failing get rare: up to 64 s apart.
base::Duration backoff_of(const cluster::Migration& migration) {
  const uint32_t attempts = migration.progress.attempts;
  if (!migration.is_before_cutover() || attempts <= kAttemptsWithoutBackoff) return {};
  return std::chrono::seconds(1 << std::min(attempts - kAttemptsWithoutBackoff - 1, 6U));
}

/// Returns which server of a new shard has not joined it yet, or "". A server that is down does not
/// hold the migration up.
std::string missing_replica(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  const cluster::Migration& migration = *pool.migration;
  if (migration.has_copies || !has_shard_replicas(pool.spec.consistency)) return {};
  for (const std::string& name : migration.off_ring) {
    const cluster::Shard& shard = *pool.find_shard(name);
    for (const cluster::Backend* server : cluster::servers_of(map, pool, shard)) {
      const cluster::ShardReplica* replica = shard.find_replica(server->serial);
      const std::string& refusal = server->join_refusal.text;
      const bool has_joined =
          server->serial == shard.primary.backend ||
          (replica != nullptr && replica->stage == cluster::ReplicaStage::kInSync);
      if (has_joined || server->state == cluster::BackendState::kEjected ||
          server->state == cluster::BackendState::kDraining) {
        continue;
      }
      return server->spec.address + " is not in sync with its new shard yet" +
             (refusal.empty() ? "" : ": " + refusal);
    }
  }
  return {};
}

}  // namespace

bool restores_fence(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  if (pool.migration_fence == 0 || pool.is_released()) return false;
  // The runner of a memcached pool raises the fence only when each proxy knows it, too.
  if (pool.spec.protocol == cluster::Protocol::kMemcached &&
      (pool.migration || !pool.last_migration.is_done)) {
    return false;
  }
  // A rollout raises its fence only when each proxy knows it.
  return !cluster::has_lagging_proxies(map, pool) ||
         mutated(ControlMutation::kRestoreBeforeAdoption);
}

cluster::SetMigrationState giving_up(const cluster::Pool& pool) {
  const cluster::Migration& migration = *pool.migration;
  return {pool.serial, migration.epoch,
          migration.is_before_cutover() ? cluster::MigrationState::kCopying : migration.state};
}

MigrationRunner::Output MigrationRunner::advance(const Input& input) {
  const cluster::Migration& migration = *input.pool.migration;
  Output output;
  if (has_copier_) count(input.counts);
  // An attempt may end at any call, and then the next one may begin.
  for (int tries = 0; tries < 2 && !output.task && !output.proposal; ++tries) {
    if (!attempt_ && may_begin(input)) begin_attempt(input);
    if (!attempt_) break;
    Attempt::Output next = attempt_->advance(input.map, input.pool, input.now);
    if (next.task && !std::exchange(has_copier_, true)) output.new_copier = attempt_->routes();
    output.task = std::move(next.task);
    output.proposal = std::move(next.proposal);
    if (attempt_->has_claimed()) failing_since_.reset();
    if (attempt_->is_over()) end_attempt(input.now, output);
  }
  // No attempt goes on with a pause that it has not begun.
  const bool is_paused = migration.state == cluster::MigrationState::kPaused;
  const bool gives_up = !attempt_ && !is_giving_up_ && input.now >= gives_up_at_ &&
                        migration.runner == input.session && migration.epoch >= known_epoch_ &&
                        (has_failed_ || is_paused);
  output.report = report(input, gives_up);
  if (gives_up) {
    is_giving_up_ = true;
    output.proposal = giving_up(input.pool);
  }
  return output;
}

void MigrationRunner::on_result(const CopierResult& result, base::Instant now) {
  attempt_->on_result(result, now);
}

void MigrationRunner::on_outcome(const group::Outcome& outcome, base::Instant now) {
  if (!std::exchange(is_giving_up_, false)) return attempt_->on_outcome(outcome, now);
  if (const auto* done = std::get_if<group::Done>(&outcome)) {
    known_epoch_ = done->epoch;
  } else {
    gives_up_at_ = now + kDelayOfWait;
  }
}

void MigrationRunner::end_attempt(base::Instant now, Output& output) {
  known_epoch_ = attempt_->epoch();
  const auto& failure = attempt_->failure();
  has_failed_ = failure.has_value();
  progress_.saving.clear();
  const bool had_copier = std::exchange(has_copier_, false);
  output.ends_copier = output.ends_copier || had_copier;
  if (failure) {
    if (had_copier && progress_.problem != *failure) output.failure = *failure;
    progress_.problem = failure->substr(0, cluster::kMaxTextBytes);
    if (attempt_->has_claimed()) last_failure_ = *failure;
    failing_since_ = failing_since_.value_or(now);
    not_before_ = now + (had_copier ? kDelayAfterFailure : kDelayOfWait);
  }
  attempt_.reset();
}

bool MigrationRunner::may_begin(const Input& input) {
  const cluster::Migration& migration = *input.pool.migration;
  if (is_giving_up_ || migration.epoch < known_epoch_) return false;
  if (migration.runner == input.session) {
    return !has_failed_ && migration.state != cluster::MigrationState::kPaused;
  }
  if (migration.runner != cluster::SessionId{}) {
    failing_since_.reset();
    return false;
  }
  if (std::exchange(free_epoch_, migration.epoch) != migration.epoch) free_since_ = input.now;
  const base::Duration delay = backoff_of(migration) + kFollowerDelay * (input.leads ? 0 : 1);
  if (input.now < std::max(not_before_, free_since_ + delay)) return false;
  std::string missing = missing_replica(input.map, input.pool);
  if (missing.empty()) return true;
  progress_.problem = std::move(missing).substr(0, cluster::kMaxTextBytes);
  failing_since_ = failing_since_.value_or(input.now);
  return false;
}

void MigrationRunner::begin_attempt(const Input& input) {
  const cluster::MigrationProgress& agreed = input.pool.migration->progress;
  // The map may lack this runner's last report.
  if (agreed.attempts > progress_.attempts || agreed.pauses > progress_.pauses ||
      agreed.keys_copied > progress_.keys_copied || agreed.keys_deleted > progress_.keys_deleted) {
    std::string problem = std::move(progress_.problem);
    progress_ = agreed;
    progress_.problem = std::move(problem);
    progress_.client_data.clear();
    progress_.saving.clear();
  }
  counted_ = {};
  began_at_ = input.now;
  has_failed_ = false;
  if (input.pool.spec.protocol == cluster::Protocol::kRedis) {
    attempt_ = std::make_unique<MigrationAttempt>(input.map, input.pool, input.session, progress_);
  } else {
    attempt_ = std::make_unique<CacheAttempt>(input.map, input.pool, input.session, progress_);
  }
}

void MigrationRunner::count(const CopierCounts& counts) {
  progress_.keys_to_scan = counts.to_scan;
  progress_.keys_scanned = counts.scanned;
  progress_.keys_copied += counts.copied - counted_.copied;
  progress_.keys_deleted += counts.deleted - counted_.deleted;
  counted_ = counts;
}

std::optional<cluster::UpdateMigration> MigrationRunner::report(const Input& input, bool is_last) {
  const cluster::Migration& migration = *input.pool.migration;
  cluster::UpdateMigration update{.pool = input.pool.serial, .id = migration.id};
  if (migration.runner == input.session) {
    update.progress = progress_;
    if (attempt_) update.progress.client_data = attempt_->client_data();
    if (progress_.problem.empty() && !last_failure_.empty() && migration.is_before_cutover() &&
        progress_.attempts > kAttemptsWithoutBackoff &&
        input.now < began_at_ + kTimeOfLastFailure) {
      update.progress.problem = ("it has begun its copy " + std::to_string(progress_.attempts) +
                                 " times; the last failure: " + last_failure_)
                                    .substr(0, cluster::kMaxTextBytes);
    }
  } else if (migration.runner == cluster::SessionId{} && failing_since_ &&
             input.now - *failing_since_ >= kFailureBeforeProblem &&
             (input.leads || migration.progress.problem.empty())) {
    update.progress = migration.progress;
    update.progress.problem = progress_.problem;
    update.progress.client_data.clear();
  } else {
    return std::nullopt;
  }
  // A report would delay the cutover. A new state, and the last words of a runner, come at once.
  const bool is_due =
      input.now - reported_at_ >= kReportInterval || migration.epoch != reported_epoch_ || is_last;
  if (!is_due || update.progress == migration.progress ||
      (attempt_ && migration.state == cluster::MigrationState::kPaused)) {
    return std::nullopt;
  }
  reported_at_ = input.now;
  reported_epoch_ = migration.epoch;
  return update;
}

}  // namespace quorate::control
