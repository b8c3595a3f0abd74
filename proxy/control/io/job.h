// Job: long work that an operator starts at the admin port. It runs on a thread of its own, so it
// may block. The command line polls it by its id (cli/change/await_job.h).
//
// A job that nobody polls is interrupted, because its operator has gone. The work itself must ask
// for interruption() between its steps. All other methods are called on the control loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <thread>

#include "consensus/base/time.h"

namespace quorate::control {

class Job {
 public:
  /// The work is interrupted if no poll arrives for `poll_timeout`.
  explicit Job(base::Duration poll_timeout) : poll_timeout_(poll_timeout) {}
  /// Waits until the work has noticed the interruption.
  ~Job() { cancel(); }
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  /// Runs `work` under the next id. REQUIRES: !is_running().
  void start(std::function<void()> work);
  /// Keeps the work going for another `poll_timeout`.
  void on_poll();
  /// Asks the work to end. `why` is a string literal; the first reason stays.
  void cancel(const char* why = kInterrupted);

  /// Returns the id of the last job, or 0 before the first one.
  uint64_t id() const { return id_; }
  /// After this has returned false, the caller may read what the work has written.
  bool is_running() const { return is_running_; }
  /// Returns why the work must end now, or nullopt. Any thread may call it.
  std::optional<std::string> interruption() const;

 private:
  static constexpr const char* kInterrupted = "the command was interrupted";

  const base::Duration poll_timeout_;
  uint64_t id_ = 0;
  std::atomic<bool> is_running_{false};
  std::atomic<const char*> cancelled_{nullptr};
  std::atomic<base::Instant> polled_at_{};
  std::jthread thread_;  // declared last, so that the thread is joined first
};

}  // namespace quorate::control
