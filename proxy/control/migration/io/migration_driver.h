// MigrationDriver: connects a MigrationRunner for each migrating pool with the cluster and with a
// Copier. At the leader, it also restores the fences that servers have lost. A component of
// Process.
#pragma once

#include <uv.h>

#include <chrono>
#include <map>
#include <memory>
#include <vector>

#include "proxy/common/mailbox.h"
#include "proxy/common/timer.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/job.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/relay/shared/memory_budget.h"

namespace quorate::control {

class Copier;

/// The references must outlive the driver.
struct MigrationDriverDependencies {
  const Phase& phase_;
  const config::Settings& settings_;
  const Topology& topology_;
  const relay::MemoryBudget& memory_;
  common::Mailbox& mailbox_;
};

class MigrationDriver final : public Component, MigrationDriverDependencies {
 public:
  MigrationDriver(const MigrationDriverDependencies& dependencies, uv_loop_t* loop);
  ~MigrationDriver() override;

  void set_membership(member::Membership& membership) override { membership_ = &membership; }
  void on_map() override { wake(); }
  void on_tick(const Tick& tick) override;
  void close() override;

  /// Returns true if this proxy is the runner of a migration.
  bool is_running() const;

 private:
  struct Run;

  /// Calls advance() soon. The membership must not be called from within its own upcalls.
  void wake();
  void advance();
  void advance(const std::shared_ptr<Run>& run, const cluster::Pool& pool, bool leads);
  void end_copier(Run& run);
  void log_client_data(const std::string& pool, const CopierResult& result,
                       base::Instant& next_log) const;
  /// Returns true if this proxy may copy the pool's keys, or write its fence.
  bool may_serve(const cluster::Pool& pool) const;
  void restore_fences();

  member::Membership* membership_ = nullptr;
  common::Timer timer_;
  std::map<cluster::PoolSerial, std::shared_ptr<Run>> runs_;
  std::vector<std::shared_ptr<Copier>> stopping_;
  base::Instant next_restore_{};
  Job restore_job_{std::chrono::seconds(10)};
};

}  // namespace quorate::control
