#include "proxy/process/worker_driver.h"

#include <memory>
#include <utility>

#include "proxy/common/log.h"
#include "proxy/member/random.h"

namespace quorate::process {

void WorkerDriver::start(const worker::Worker::Upcalls& upcalls) {
  // A worker may post to any other, so all exist before the first one runs.
  for (uint32_t number = 0; number < facts_.workers; ++number) {
    workers_.push_back(
        std::make_unique<worker::Worker>(number, member::random_number(), facts_, upcalls));
  }
  listeners_.commit();
  for (uint32_t number = 0; number < workers_.size(); ++number) {
    workers_[number]->start(topology_.plan_for_workers(),
                            listeners_.take_orders(topology_.plan(), number));
  }
}

void WorkerDriver::on_plan() {
  for (uint32_t number = 0; number < workers_.size(); ++number) {
    workers_[number]->adopt(topology_.plan_for_workers(),
                            listeners_.take_orders(topology_.plan(), number));
  }
}

void WorkerDriver::on_tick(const control::Tick& tick) {
  for (const auto& report : facts_.login_failures.take_reports(tick.now)) {
    common::log_warn("authentication failed", {{"pool", report.pool},
                                               {"times", report.count},
                                               {"last_client", report.client},
                                               {"last_user", report.user}});
  }
}

void WorkerDriver::drain(base::Duration timeout) {
  if (std::exchange(is_draining_, true)) return;
  listeners_.close_all();
  for (auto& worker : workers_) worker->drain();
  drain_timer_.start(timeout, [this] { stop_("drain_timeout"); });
}

void WorkerDriver::on_worker_drained() {
  if (++drained_workers_ == workers_.size() && is_draining_) stop_("drained");
}

void WorkerDriver::close() {
  for (auto& worker : workers_) worker->stop();
  for (auto& worker : workers_) worker->join();
  drain_timer_.close();
}

uint64_t WorkerDriver::clients() const {
  uint64_t sum = 0;
  for (const auto& count : facts_.pool_clients) sum += count.load(std::memory_order_relaxed);
  return sum;
}

}  // namespace quorate::process
