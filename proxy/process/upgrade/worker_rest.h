// WorkerRest: finds out, on the control loop, when some work has ended on all workers
// (Coordinator::is_at_rest()). A worker answers only after all that was sent to it before.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "proxy/control/io/worker_queries.h"
#include "proxy/quorum/ownership/duty.h"

namespace quorate::process {

class WorkerRest {
 public:
  WorkerRest(const control::Workers& workers, quorum::Work work) : workers_(workers), work_(work) {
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
  const quorum::Work work_;
  std::shared_ptr<Round> round_;
};

/// Gives all workers this duty.
void set_duty(const control::Workers& workers, quorum::Duty duty);

}  // namespace quorate::process
