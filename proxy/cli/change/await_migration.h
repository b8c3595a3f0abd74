// Shows progress while the keys of a pool migrate: a bar on a terminal, otherwise a line every five
// seconds. Interrupting the command does not stop the migration.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>

#include "proxy/admin/replies.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_moves.h"

namespace quorate::cli {

/// Returns "copying, 1,200 keys copied", or the like for another state.
std::string migration_summary(const admin::MigrationReply& migration);

/// Decides from the status pages of a proxy what to show, and when the wait is over. Does no I/O.
class MigrationWait {
 public:
  enum class Goal : uint8_t { kDone, kCancelled };

  /// `id` is Migration::id. An `id` of 0 stands for the migration that runs at the first status.
  MigrationWait(std::string pool, uint64_t id, Goal goal = Goal::kDone)
      : pool_(std::move(pool)), id_(id), goal_(goal) {}

  /// `status` is nullptr if no proxy has answered.
  JobStatus on_status(const admin::StatusReply* status, base::Duration waited);

 private:
  JobStatus on_end(const std::optional<admin::MigrationReply>& last) const;
  std::string progress_of(const admin::MigrationReply& migration, base::Duration waited);
  /// Ends the wait if there has been a problem at every call for a minute.
  JobStatus unless_stuck(std::string progress, const std::string& problem, base::Duration waited);

  std::string pool_;
  uint64_t id_;
  Goal goal_;
  MoveProgress bar_{"keys scanned"};
  bool bar_deletes_ = false;
  base::Duration advanced_at_{};  ///< the last status without a problem
  base::Duration answered_at_{};
};

/// Waits until the migration has ended. Returns kExitOk if it has reached the goal of `wait`, or if
/// the id is 0 and none runs; kExitFailed if it has ended otherwise, or has had a problem for a
/// minute; kExitUnreachable if no proxy of `admin` reports it for 20 s.
int await_migration(const std::string& admin, MigrationWait wait, bool terminal, std::ostream& err);

}  // namespace quorate::cli
