#include "proxy/process/upgrade/worker_rest.h"

namespace quorate::process {

bool WorkerRest::is_reached() {
  if (round_->missing != 0) return false;
  if (!round_->is_busy) return true;
  ask();
  return false;
}

void WorkerRest::ask() {
  round_ = std::make_shared<Round>();
  round_->missing = workers_.size();
  for (const auto& worker : workers_) {
    worker->report_rest(work_, [round = round_](bool is_at_rest) {
      if (!is_at_rest) round->is_busy = true;
      --round->missing;
    });
  }
}

void set_duty(const control::Workers& workers, quorum::Duty duty) {
  for (const auto& worker : workers) worker->set_duty(duty);
}

}  // namespace quorate::process
