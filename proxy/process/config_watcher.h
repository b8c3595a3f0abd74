// ConfigWatcher: reloads when the configuration file has changed, for `quorate run --watch`. It
// follows symbolic links, so it sees the kubelet's swap of `..data`. A component of Process.
#pragma once

#include <uv.h>

#include <array>
#include <cstdint>
#include <string>

#include "proxy/control/io/component.h"
#include "proxy/process/reloader.h"

namespace quorate::process {

class ConfigWatcher final : public control::Component {
 public:
  /// Looks at the file before the process loads it, so that no change is missed.
  ConfigWatcher(uv_loop_t* loop, std::string path, Reloader& reloader);

  void on_tick(const control::Tick& tick) override;

 private:
  void on_stat();

  uv_loop_t* const loop_;
  const std::string path_;
  Reloader& reloader_;
  uv_fs_t request_{};
  bool is_asking_ = false;
  base::Instant next_check_{};
  base::Instant next_retry_ = base::kNever;
  base::Duration retry_pause_{};
  using Version = std::array<uint64_t, 3>;  // the inode, and the time of its last change
  Version seen_{};
  Version reported_{};
};

}  // namespace quorate::process
