// MigrationRunner: one voter's part in the migration of one pool. It starts an attempt whenever the
// migration has no runner, reports the progress, and gives the migration up after a failure, so
// that a voter with other links can try. Pure; called by io/migration_driver.h and by the
// simulation.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "proxy/control/migration/attempt.h"

namespace quorate::control {

/// Returns the change by which a runner ends its pause, and leaves the pool's migration to others.
cluster::SetMigrationState giving_up(const cluster::Pool& pool);
/// Returns true if the leader should write Pool::migration_fence to the servers that have lost it.
bool restores_fence(const cluster::ClusterMap& map, const cluster::Pool& pool);

class MigrationRunner {
 public:
  /// All that the runner looks at.
  struct Input {
    const cluster::ClusterMap& map;
    const cluster::Pool& pool;  ///< has the migration for which the runner was made
    cluster::SessionId session;
    bool leads = false;
    CopierCounts counts{};  ///< of the present copier
    base::Instant now{};
  };
  /// The caller carries it out from top to bottom.
  struct Output {
    bool ends_copier = false;  ///< no result of the present copier may follow
    /// If set, the next tasks go to a new copier for these routes.
    std::shared_ptr<const MigrationRoutes> new_copier{};
    std::optional<CopierTask> task{};                  ///< on_result() must follow
    std::optional<cluster::UpdateMigration> report{};  ///< its outcome does not matter
    std::optional<cluster::Change> proposal{};         ///< on_outcome() must follow
    std::string failure{};                             ///< why an attempt has ended, for the log
  };

  MigrationRunner() = default;
  MigrationRunner(const MigrationRunner&) = delete;
  MigrationRunner& operator=(const MigrationRunner&) = delete;

  /// Must be called after each event and each new map, at deadline(), and some times a second.
  Output advance(const Input& input);
  void on_result(const CopierResult& result, base::Instant now);
  void on_outcome(const group::Outcome& outcome, base::Instant now);
  base::Instant deadline() const { return attempt_ ? attempt_->deadline() : base::kNever; }
  bool is_running() const { return attempt_ && attempt_->has_claimed(); }

 private:
  void end_attempt(base::Instant now, Output& output);
  /// Returns true if a new attempt should begin now.
  bool may_begin(const Input& input);
  void begin_attempt(const Input& input);
  void count(const CopierCounts& counts);
  std::optional<cluster::UpdateMigration> report(const Input& input, bool is_last);

  cluster::MigrationProgress progress_;
  std::unique_ptr<Attempt> attempt_;
  base::Instant began_at_{};
  bool has_copier_ = false;
  CopierCounts counted_;
  uint64_t known_epoch_ = 0;
  uint64_t free_epoch_ = 0;  // the last epoch in which the migration was seen without a runner
  base::Instant free_since_{};
  base::Instant not_before_{};
  std::optional<base::Instant> failing_since_;
  std::string last_failure_;   // of an attempt that had the migration
  bool has_failed_ = false;    // the last attempt
  bool is_giving_up_ = false;  // that proposal is under way
  base::Instant gives_up_at_{};
  base::Instant reported_at_{};
  uint64_t reported_epoch_ = 0;
};

}  // namespace quorate::control
