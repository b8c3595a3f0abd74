// ReloadReader: reads the files of a reload and resolves its new `listen` names, and looks at the
// servers of new pools. A thread does that, because a pipe, a network file system or DNS can block
// it. One read runs at a time. Reloader applies the result.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proxy/common/listening_sockets.h"
#include "proxy/common/mailbox.h"
#include "proxy/control/inspection/io/first_start.h"
#include "proxy/process/file_thread.h"
#include "proxy/process/renewal/sources.h"

namespace quorate::process {

struct ReloadFiles {
  config::LoadResult loaded;
  std::string log_problem;  ///< why the new log file cannot be opened, or empty
  base::Result<common::ResolvedHosts, std::string> listen_hosts = common::ResolvedHosts{};
  std::map<std::string, control::FirstStartVerdict> first_starts{};  ///< by pool
  ConfigSources sources{};
};

class ReloadReader {
 public:
  explicit ReloadReader(common::Mailbox& mailbox) : thread_(mailbox) {}

  bool is_reading() const { return thread_.is_running(); }
  /// Calls `done` through the mailbox. `log` is the running log, which `reopens_log` opens anew
  /// first. The names of `sockets` are not resolved again. REQUIRES: !is_reading().
  void read(const std::string& config_file, config::LogSettings log, bool reopens_log,
            std::vector<common::ListeningSockets::Entry> sockets,
            std::set<std::string> started_pools,
            const std::function<void(const ReloadFiles&)>& done);
  /// Leaves a blocked thread behind. No call comes afterwards.
  void close() { thread_.close(); }

 private:
  FileThread thread_;
};

}  // namespace quorate::process
