#include "proxy/process/config_watcher.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::process {

ConfigWatcher::ConfigWatcher(uv_loop_t* loop, std::string path, Reloader& reloader)
    : loop_(loop), path_(std::move(path)), reloader_(reloader) {
  uv_fs_stat(nullptr, &request_, path_.c_str(), nullptr);
  on_stat();
  reported_ = seen_;
}

void ConfigWatcher::on_tick(const control::Tick& tick) {
  if (!tick.is_serving) return;
  const bool has_changed = std::exchange(reported_, seen_) != seen_;
  // The file may name a secret that comes later, so a refused reload is tried again.
  if (has_changed || (reloader_.has_refused_signal() && tick.now >= next_retry_)) {
    retry_pause_ = has_changed
                       ? std::chrono::seconds(1)
                       : std::min<base::Duration>(2 * retry_pause_, std::chrono::minutes(5));
    next_retry_ = tick.now + retry_pause_;
    reloader_.on_signal();
  }
  if (is_asking_ || tick.now < next_check_) return;
  next_check_ = tick.now + std::chrono::seconds(tick.is_idle ? 5 : 1);
  request_.data = this;
  is_asking_ = uv_fs_stat(loop_, &request_, path_.c_str(), [](uv_fs_t* request) {
                 static_cast<ConfigWatcher*>(request->data)->on_stat();
               }) == 0;
}

void ConfigWatcher::on_stat() {
  if (request_.result == 0) {
    const uv_stat_t& file = request_.statbuf;
    seen_ = {file.st_ino, static_cast<uint64_t>(file.st_ctim.tv_sec),
             static_cast<uint64_t>(file.st_ctim.tv_nsec)};
  }
  uv_fs_req_cleanup(&request_);
  is_asking_ = false;
}

}  // namespace quorate::process
