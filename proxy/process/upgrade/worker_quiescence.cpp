#include "proxy/process/upgrade/worker_quiescence.h"

namespace quorate::process {

bool WorkerQuiescence::is_reached() {
  if (round_->missing != 0) return false;
  if (!round_->is_busy) return true;
  ask();
  return false;
}

void WorkerQuiescence::ask() {
  round_ = std::make_shared<Round>();
  round_->missing = workers_.size();
  for (const auto& worker : workers_) {
    worker->report_quiescence(work_, [round = round_](bool is_quiescent) {
      if (!is_quiescent) round->is_busy = true;
      --round->missing;
    });
  }
}

void set_drain_stage(const control::Workers& workers, quorum::DrainStage drain_stage) {
  for (const auto& worker : workers) worker->set_drain_stage(drain_stage);
}

}  // namespace quorate::process
