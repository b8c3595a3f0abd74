// WorkerQuiescence: finds out, on the control loop, when some work has ended on all workers
// (Coordinator::is_quiescent()). A worker answers only after all that was sent to it before.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "proxy/control/io/worker_queries.h"
#include "proxy/quorum/ownership/drain_stage.h"

namespace quorate::process {

class WorkerQuiescence {
 public:
  WorkerQuiescence(const control::Workers& workers, quorum::OwnerWork work)
      : workers_(workers), work_(work) {
    ask();
  }

  /// Returns true once all workers have said so in one round. Begins the next round otherwise.
  bool is_reached();

 private:
  struct Round {
    std::atomic<size_t> missing{0};
    std::atomic<bool> is_busy{false};
  };

  void ask();

  const control::Workers& workers_;
  const quorum::OwnerWork work_;
  std::shared_ptr<Round> round_;
};

/// Gives all workers this duty.
void set_drain_stage(const control::Workers& workers, quorum::DrainStage drain_stage);

}  // namespace quorate::process
