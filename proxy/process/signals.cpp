#include "proxy/process/signals.h"

#include <csignal>
#include <iterator>

namespace quorate::process {

/// Scripts that were written for other proxies send some of these signals: twemproxy takes SIGTTIN,
/// SIGTTOU and SIGUSR1. SIGUSR2 gets its handler later.
void ignore_unused_signals() {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // a file size limit must fail the write, not end the process
  for (const int number : {SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGIO, SIGPWR}) {
    std::signal(number, SIG_IGN);
  }
  for (int number = SIGRTMIN; number <= SIGRTMAX; ++number) std::signal(number, SIG_IGN);
}

void Signals::start(uv_loop_t* loop) {
  const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR2};
  handles_.resize(std::size(numbers));
  for (size_t i = 0; i < handles_.size(); ++i) {
    uv_signal_init(loop, &handles_[i]);
    handles_[i].data = this;
    uv_signal_start(
        &handles_[i],
        [](uv_signal_t* handle, int number) {
          static_cast<Signals*>(handle->data)->on_signal_(number);
        },
        numbers[i]);
  }
}

void Signals::close() {
  for (uv_signal_t& handle : handles_) uv_close(reinterpret_cast<uv_handle_t*>(&handle), nullptr);
}

}  // namespace quorate::process
