// ReloadReader: reads the files of a reload and resolves its new `listen` names, and looks at the
// servers of new pools. A thread does that, because a pipe, a network file system or DNS can block
// it. One read runs at a time. Reloader applies the result.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "proxy/common/listening_sockets.h"
#include "proxy/common/mailbox.h"
#include "proxy/config/load.h"
#include "proxy/control/inspection/io/first_start.h"

namespace quorate::process {

struct ReloadFiles {
  config::LoadResult loaded;
  std::string log_problem;  ///< why the new log file cannot be opened, or empty
  base::Result<common::ResolvedHosts, std::string> listen_hosts = common::ResolvedHosts{};
  std::map<std::string, control::FirstStartVerdict> first_starts{};  ///< by pool
};

class ReloadReader {
 public:
  explicit ReloadReader(common::Mailbox& mailbox) : shared_(std::make_shared<Shared>()) {
    shared_->mailbox = &mailbox;
  }

  bool is_reading() const { return thread_.joinable(); }
  /// Calls `done` through the mailbox. `log` is the running log, which `reopens_log` opens anew
  /// first. The names of `sockets` are not resolved again. REQUIRES: !is_reading().
  void read(std::string config_file, config::LogSettings log, bool reopens_log,
            std::vector<common::ListeningSockets::Entry> sockets,
            std::set<std::string> started_pools, std::function<void(const ReloadFiles&)> done);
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
