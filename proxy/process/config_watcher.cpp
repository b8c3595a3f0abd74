#include "proxy/process/config_watcher.h"

#include <chrono>
#include <utility>

namespace quorate::process {

ConfigWatcher::ConfigWatcher(uv_loop_t* loop, std::string path, std::function<void()> on_change)
    : loop_(loop), path_(std::move(path)), on_change_(std::move(on_change)) {
  uv_fs_stat(nullptr, &request_, path_.c_str(), nullptr);
  on_stat();
  reported_ = seen_;
}

void ConfigWatcher::on_tick(const control::Tick& tick) {
  if (!tick.is_serving) return;
  if (std::exchange(reported_, seen_) != seen_) on_change_();
  if (is_asking_ || tick.now < next_check_) return;
  next_check_ = tick.now + std::chrono::seconds(1);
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
