// World: one pool whose ring changes one to three times, all determined by a seed. The production
// cluster map, MigrationRunner and MigrationRoutes run among models of everything else.
//
// Commands and faults come at the steps of a migration, most of all in its pause. Each world has a
// few faults of a few kinds. When they are over, the pause must end, and the migration must finish
// or say why it does not. nemesis.cpp has the faults.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/migration/leader.h"
#include "tests/simulation/migration/operator.h"
#include "tests/simulation/migration/proxy.h"
#include "tests/simulation/migration/voter.h"

namespace quorate::migration_simulation {

class World {
 public:
  explicit World(Scheduler& scheduler);

  /// Throws a Violation if a promise breaks.
  void run();
  std::string describe() const;

 private:
  enum class Fault : uint8_t {
    kStopVoter,
    kCutOffVoter,
    kDelayVoter,
    kCutOffProxy,
    kKillServer,
    kHinderServer,
    kLoseChanges,
    kPowerFailure,
    kOperator,
    kFailOver,  ///< from here on, they need replicas
    kHideReplica,
    kLag,
  };

  void set_up();
  void await_end();
  void on_commit(const Version& version);
  void on_step();
  void send_command();
  /// Some server saves by its own rules, or its kernel syncs.
  void save_by_rules();

  // nemesis.cpp
  void choose_faults();
  void strike();
  /// The runner mostly waits then, so the faults at its steps would seldom meet that time.
  void strike_after_cutover();
  /// The replica that has left at the cutover comes back with the copies that are to be deleted.
  void strike_at_cleanup();
  Voter& some_voter();
  void disturb_voter(Fault fault, Instant end);
  void kill_server(Process& process, Instant end, Servers::Start start);
  /// Each process of the site ends, and starts again before `end`.
  void fail_power(Instant end);
  void disturb_shard(Fault fault, size_t group, Instant end);
  /// A replica leaves. It comes back without the knowledge of the runner, and then lags.
  void hide_replica(size_t group, Instant end);
  void return_replica(size_t group, Instant end);
  void lag(size_t group, Instant end);
  void interfere(Instant end);

  Scheduler& scheduler_;
  Site site_;
  Leader leader_;
  Operator operator_;
  std::deque<Voter> voters_;
  std::deque<Proxy> proxies_;

  const size_t migrations_;
  const size_t steps_per_command_;
  std::vector<Fault> kinds_;
  size_t faults_left_ = 0;
  size_t steps_per_fault_ = 0;
  size_t faults_ = 0;
  size_t weak_group_ = 0;  // gets most faults, so that they meet
  bool is_cleaning_ = false;
  std::optional<size_t> group_without_replica_;  // from the cutover to the cleanup
  Instant calm_from_{};
  Instant unpaused_at_{};  // the last time without a pause
};

}  // namespace quorate::migration_simulation
