// MigrationAttempt: the Attempt of a Redis pool. docs/internals/migration.md says why this order is
// safe. Pure.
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
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "proxy/control/migration/attempt.h"

namespace quorate::control {

class MigrationAttempt final : public Attempt {
 public:
  MigrationAttempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
                   cluster::SessionId session, cluster::MigrationProgress& progress);

  Output advance(const cluster::ClusterMap& map, const cluster::Pool& pool,
                 base::Instant now) override;
  void on_result(const CopierResult& result, base::Instant now) override;
  void on_outcome(const group::Outcome& outcome, base::Instant now) override;
  base::Instant deadline() const override;
  std::string client_data() const override {
    return is_version_4_ && progress_.problem == problem_of_rounds_ ? slow_key_ : "";
  }

 private:
  using Step = std::variant<CopierStep, Proposal, Wait>;
  struct Saver {
    cluster::ShardServer server;
    std::string address;
  };

  void plan_copy(const cluster::Migration& migration);
  void plan_cleanup(const cluster::Pool& pool);
  void plan_pause();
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
  void on_round(const CopierResult& result, base::Instant now);
  void resume(const std::string& why, bool is_due_to_round = false);

  bool is_version_4_ = false;  // or a later one
  base::Duration max_pause_{};
  std::map<size_t, uint64_t> written_epochs_;  // by node

  std::deque<Step> steps_;
  std::optional<base::Instant> waits_until_;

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
