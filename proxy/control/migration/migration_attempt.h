// MigrationAttempt: the order of the steps from the first connection to the cutover, or to the end
// of a cleanup. docs/internals/migration.md says why this order is safe. Pure; called by
// MigrationRunner.
//
//   copying   connect · claim · fence runners · empty the targets · feed · copy all · rounds …
//             between the rounds, the targets save
//   paused    raise the fence · await or kill proxies · last round · write the epoch ·
//             await replicas · cut over
//   cleaning  connect · claim · fence runners · the targets save · confirm · wait · delete ·
//             await replicas · confirm · end
//
// One task and one proposal may be under way together, because a pause ends at its limit even if a
// server hangs.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/group/output.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/migration/migration_routes.h"

namespace quorate::control {

class MigrationAttempt {
 public:
  struct Output {
    std::optional<CopierTask> task{};
    std::optional<cluster::Change> proposal{};
  };

  /// The attempt keeps `progress` up to date, so that must outlive it.
  /// REQUIRES: `pool` belongs to `map`, and has a migration that is not paused.
  MigrationAttempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
                   cluster::SessionId session, cluster::MigrationProgress& progress);

  /// Returns what to do now. REQUIRES: `pool` has the same migration.
  Output advance(const cluster::ClusterMap& map, const cluster::Pool& pool, base::Instant now);
  void on_result(const CopierResult& result, base::Instant now);
  void on_outcome(const group::Outcome& outcome, base::Instant now);
  /// Returns when advance() has work without any event.
  base::Instant deadline() const;

  const std::shared_ptr<const MigrationRoutes>& routes() const { return routes_; }
  /// Returns true if the attempt has ended, and waits for no outcome.
  bool is_over() const { return is_over_ && !proposal_; }
  /// Returns why the attempt has failed, or nullopt.
  const std::optional<std::string>& failure() const { return failure_; }
  /// Returns the client data that belongs to the problem in the progress, or "".
  std::string client_data() const {
    return is_version_4_ && progress_.problem == problem_of_rounds_ ? slow_key_ : "";
  }
  /// Returns true once the map has made this attempt's session the runner.
  bool has_claimed() const { return has_claimed_; }
  /// Returns the newest Migration::epoch that the attempt knows.
  uint64_t epoch() const { return epoch_; }

 private:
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
  using Step = std::variant<CopierStep, Proposal, Wait>;
  struct Saver {
    cluster::ShardServer server;
    std::string address;
  };

  void plan_copy(const cluster::Migration& migration);
  void plan_cleanup(const cluster::Pool& pool);
  void plan_pause();
  /// Returns why the servers that the attempt uses are not those of the map any more, or nullopt.
  std::optional<std::string> change_of_servers(const cluster::ClusterMap& map,
                                               const cluster::Pool& pool) const;
  /// Returns the targets that may lack migrated keys, after the cutover.
  std::vector<std::string> lost_nodes(const cluster::Pool& pool) const;
  /// Ends the attempt. Returns the proposal that records the loss, unless the map has that record.
  Output stop_cleanup(const cluster::ClusterMap& map, const cluster::Pool& pool,
                      std::vector<std::string> lost);
  /// Returns why the listed savers are not good enough for a cutover or a cleanup, or nullopt.
  std::optional<std::string> weak_target(const cluster::ClusterMap& map,
                                         const cluster::Pool& pool) const;
  /// Returns true while the next step of a cleanup must wait for a target that persists too little.
  bool awaits_weak_target(const cluster::ClusterMap& map, const cluster::Pool& pool);
  void list_savers(const cluster::ClusterMap& map);
  /// Returns the server that must save next, or nullptr.
  const Saver* next_saver() const;
  void on_save(const CopierResult& result);
  /// Shows in the progress which save the attempt waits for. Both may be empty.
  void show_save(const std::string& address, std::string problem);
  CopierTask task_for(CopierStep step, const cluster::ClusterMap& map, base::Instant now);
  cluster::Change change_for(Proposal proposal, base::Instant now);
  void on_round(const CopierResult& result, base::Instant now);
  void resume(const std::string& why, bool is_due_to_round = false);
  void fail(std::string why);

  const cluster::PoolSerial pool_;
  const cluster::SessionId session_;
  const uint64_t id_;
  const std::shared_ptr<const MigrationRoutes> routes_;
  cluster::MigrationProgress& progress_;
  cluster::MigrationState state_;
  uint64_t epoch_;
  bool is_version_4_ = false;  // or a later one
  base::Duration max_pause_{};
  std::map<size_t, cluster::MigrationServer> servers_;  // by node
  std::map<size_t, uint64_t> written_epochs_;           // by node

  std::deque<Step> steps_;
  std::optional<CopierStep> task_;
  std::optional<Proposal> proposal_;
  std::optional<base::Instant> waits_until_;
  bool has_claimed_ = false;
  bool is_over_ = false;
  std::optional<std::string> failure_;
  std::string remark_;  // stays in the map after the end

  base::Instant task_began_{};
  base::Instant paused_at_{};
  base::Instant next_pause_{};
  base::Duration last_round_ = base::Duration::max();
  uint32_t slow_rounds_ = 0;
  uint32_t failed_pauses_ = 0;
  std::string lagging_replica_;  // why the last wait for replicas has failed
  std::optional<std::string> weak_target_;
  std::string slow_key_;           // names the largest key of the last round that was too slow
  std::string problem_of_rounds_;  // the last problem that such rounds have caused

  std::vector<Saver> savers_;  // the targets, and their replicas of the last wait for replicas
  std::vector<cluster::ShardServer> saved_;
  std::map<cluster::BackendSerial, cluster::Persistence> persistence_at_save_;
  Saver saving_{};  // of the last task that saves
  std::string save_problem_;
  bool skips_saves_ = false;
};

}  // namespace quorate::control
