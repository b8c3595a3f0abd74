// WorkerDriver: starts the workers, gives them each plan with its listeners, and drains and stops
// them. A component of Process.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string_view>

#include "proxy/common/timer.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/process/listeners.h"

namespace quorate::process {

struct WorkerDriverDependencies {
  control::Workers& workers_;
  relay::ProcessFacts& facts_;
  const control::Topology& topology_;
  Listeners& listeners_;
  std::function<void(std::string_view why)> stop_;  ///< ends the process
};

class WorkerDriver final : public control::Component, WorkerDriverDependencies {
 public:
  WorkerDriver(const WorkerDriverDependencies& dependencies, uv_loop_t* loop)
      : WorkerDriverDependencies(dependencies), drain_timer_(loop) {}

  /// Starts facts.workers threads. REQUIRES: the listeners are prepared.
  void start(const worker::Worker::Upcalls& upcalls);
  void on_plan() override;
  /// Logs the failed logins that the workers have counted.
  void on_tick(const control::Tick& tick) override;
  /// Stops accepting. Calls `stop_` when the workers have finished their clients, or after
  /// `timeout`.
  void drain(base::Duration timeout);
  void on_worker_drained();
  /// Returns when the threads have ended.
  void close() override;

  uint64_t clients() const;

 private:
  common::Timer drain_timer_;
  uint32_t drained_workers_ = 0;
  bool is_draining_ = false;
};

}  // namespace quorate::process
