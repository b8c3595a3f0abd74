// Voter: a process that runs the production MigrationRunner, with its session and its view of the
// map.
#pragma once

#include <deque>
#include <optional>

#include "proxy/control/migration/migration_runner.h"
#include "tests/simulation/migration/copier.h"

namespace quorate::migration_simulation {

class Voter {
 public:
  Voter(Site& site, size_t number);

  cluster::SessionId session() const { return session_; }
  void on_commit(const Version& version);
  /// Lets the runner look at the time.
  void tick();

  /// The process stands still. A request of its copier is on its way meanwhile.
  void freeze(Instant end);
  /// Another process starts at `end`. The last request of the copier arrives by then.
  void kill(Instant end);
  /// The voter gets no map, and its proposals are refused or end unknown.
  void cut_off(Instant end);
  /// The voter gets no map, but its proposals work.
  void delay_maps(Instant end);
  /// Its proposals take until `end`.
  void delay_proposals(Instant end) { proposals_wait_until_ = end; }

  bool leads = false;

 private:
  void open_session();
  void adopt(const Version& version);
  void advance();
  void end_runner();
  void propose(const cluster::Change& change);
  /// Gives the outcome to the runner once the process runs, unless that runner has ended.
  void deliver(uint64_t runner, const group::Outcome& outcome);

  Site& site_;
  Scheduler& scheduler_;
  const size_t number_;
  cluster::SessionId session_{};
  const Version* version_;

  std::optional<control::MigrationRunner> runner_;
  uint64_t migration_ = 0;  // the id for which `runner_` was made
  uint64_t runners_ended_ = 0;
  std::deque<Copier> copiers_;  // an ended one may have a request on its way
  Copier* copier_ = nullptr;
  Instant timer_{};

  Instant frozen_until_{};
  Instant cut_off_until_{};
  Instant maps_wait_until_{};
  Instant proposals_wait_until_{};
};

}  // namespace quorate::migration_simulation
