// FileThread: runs work that a pipe, a network file system or DNS can block without end. Unlike
// common::run_in_background(), such work does not keep the process from exiting.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <thread>

#include "proxy/common/mailbox.h"

namespace quorate::process {

class FileThread {
 public:
  /// Runs on the thread, and must own all that it uses there. Its result runs on the control loop.
  using Work = std::function<std::function<void()>()>;

  explicit FileThread(common::Mailbox& mailbox) : shared_(std::make_shared<Shared>()) {
    shared_->mailbox = &mailbox;
  }

  bool is_running() const { return thread_.joinable(); }
  /// Returns false if the system has no thread left. REQUIRES: !is_running().
  bool run(Work work);
  /// Leaves a blocked thread behind. No call comes afterwards.
  void close();

 private:
  struct Shared {
    std::mutex mutex;
    common::Mailbox* mailbox = nullptr;  ///< nullptr after close()
  };

  const std::shared_ptr<Shared> shared_;
  std::thread thread_;
  std::future<void> ended_;
};

}  // namespace quorate::process
