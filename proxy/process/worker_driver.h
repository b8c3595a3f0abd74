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

class WorkerDriver final : public control::Component {
 public:
  /// `stop` ends the process, and gets the reason. The references must outlive this object.
  WorkerDriver(uv_loop_t* loop, control::Workers& workers, relay::ProcessFacts& facts,
               const control::Topology& topology, Listeners& listeners,
               std::function<void(std::string_view why)> stop);

  /// Starts facts.workers threads. REQUIRES: the listeners are prepared.
  void start(const worker::Worker::Upcalls& upcalls);
  void on_plan() override;
  /// Logs the failed logins that the workers have counted.
  void on_tick(const control::Tick& tick) override;
  /// Stops accepting. Calls `stop` when the workers have finished their clients, or after
  /// `timeout`.
  void drain(base::Duration timeout);
  void on_worker_drained();
  /// Returns when the threads have ended.
  void close() override;

  uint64_t clients() const;

 private:
  control::Workers& workers_;
  relay::ProcessFacts& facts_;
  const control::Topology& topology_;
  Listeners& listeners_;
  const std::function<void(std::string_view)> stop_;
  common::Timer drain_timer_;
  uint32_t drained_workers_ = 0;
  bool is_draining_ = false;
};

}  // namespace quorate::process
