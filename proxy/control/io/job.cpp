#include "proxy/control/io/job.h"

#include <utility>

#include "proxy/common/clock.h"

namespace quorate::control {

void Job::start(std::function<void()> work) {
  ++id_;
  on_poll();
  cancelled_ = nullptr;
  is_running_ = true;
  thread_ = std::jthread([this, run = std::move(work)] {
    run();
    is_running_ = false;
  });
}

void Job::on_poll() { polled_at_ = common::monotonic_now(); }

void Job::cancel(const char* why) {
  if (cancelled_ == nullptr) cancelled_ = why;
}

std::optional<std::string> Job::interruption() const {
  if (const char* why = cancelled_) return why;
  if (common::monotonic_now() - polled_at_.load() > poll_timeout_) return kInterrupted;
  return std::nullopt;
}

}  // namespace quorate::control
