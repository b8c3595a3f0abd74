// Attempt: the order of the steps from a runner's first connection to the cutover, or to the end of
// a cleanup. MigrationAttempt has that order for Redis, and CacheAttempt for memcached. Pure;
// called by MigrationRunner.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "consensus/group/output.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/migration/migration_routes.h"

namespace quorate::control {

class Attempt {
 public:
  struct Output {
    std::optional<CopierTask> task{};
    std::optional<cluster::Change> proposal{};
  };

  virtual ~Attempt() = default;
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  /// Returns what to do now. REQUIRES: `pool` has the same migration.
  virtual Output advance(const cluster::ClusterMap& map, const cluster::Pool& pool,
                         base::Instant now) = 0;
  virtual void on_result(const CopierResult& result, base::Instant now) = 0;
  virtual void on_outcome(const group::Outcome& outcome, base::Instant now) = 0;
  /// Returns when advance() has work without any event.
  virtual base::Instant deadline() const = 0;

  const std::shared_ptr<const MigrationRoutes>& routes() const { return routes_; }
  /// Returns true if the attempt has ended, and waits for no outcome.
  bool is_over() const { return is_over_ && !proposal_; }
  /// Returns why the attempt has failed, or nullopt.
  const std::optional<std::string>& failure() const { return failure_; }
  /// Returns the client data that belongs to the problem in the progress, or "".
  virtual std::string client_data() const { return ""; }
  /// Returns true once the map has made this attempt's session the runner.
  bool has_claimed() const { return has_claimed_; }
  /// Returns the newest Migration::epoch that the attempt knows.
  uint64_t epoch() const { return epoch_; }

 protected:
  enum class Proposal : uint8_t {
    kClaim,
    kNoteCopies,
    kPause,
    kResume,
    kCutOver,
    kCancel,
    kConfirm,
    kNoteLoss,
    kEnd
  };
  struct Wait {
    base::Duration length;
  };

  /// The attempt keeps `progress` up to date, so that must outlive it.
  /// REQUIRES: `pool` belongs to `map`, and has a migration that is not paused.
  Attempt(const cluster::ClusterMap& map, const cluster::Pool& pool, cluster::SessionId session,
          cluster::MigrationProgress& progress);

  /// Returns false if the attempt is over or waits for an outcome. The attempt ends if the
  /// migration or its servers have changed.
  bool goes_on(const cluster::ClusterMap& map, const cluster::Pool& pool);
  /// Makes `proposal` the one that is under way, and returns its change.
  cluster::Change propose(Proposal proposal);
  /// Takes the outcome of the proposal that was under way. Returns false if it has failed.
  bool take_outcome(Proposal proposal, const group::Outcome& outcome);
  /// Returns true if `result` means that the migration must be cancelled, and notes the reason.
  bool must_cancel(const CopierResult& result);
  void fail(std::string why);

  const cluster::PoolSerial pool_;
  const cluster::SessionId session_;
  const uint64_t id_;
  const std::shared_ptr<const MigrationRoutes> routes_;
  cluster::MigrationProgress& progress_;
  cluster::MigrationState state_;
  uint64_t epoch_;
  std::map<size_t, cluster::MigrationServer> servers_;  // by node

  std::optional<CopierStep> task_;
  std::optional<Proposal> proposal_;
  bool has_claimed_ = false;
  bool is_over_ = false;
  std::optional<std::string> failure_;
  std::string remark_;  // stays in the map after the end

 private:
  /// Returns why the servers that the attempt uses are not those of the map any more, or nullopt.
  std::optional<std::string> change_of_servers(const cluster::ClusterMap& map,
                                               const cluster::Pool& pool) const;
};

}  // namespace quorate::control
