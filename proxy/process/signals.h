// Signals: passes SIGTERM, SIGINT, SIGHUP and SIGUSR2 to the control loop. Called by Process.
#pragma once

#include <uv.h>

#include <functional>
#include <utility>
#include <vector>

#include "proxy/control/io/component.h"

namespace quorate::process {

/// Keeps the signals that the proxy does not use, or not yet, from ending or suspending it.
void ignore_unused_signals();

class Signals final : public control::Component {
 public:
  explicit Signals(std::function<void(int number)> on_signal) : on_signal_(std::move(on_signal)) {}

  void start(uv_loop_t* loop);
  void close() override;

 private:
  const std::function<void(int)> on_signal_;
  std::vector<uv_signal_t> handles_;
};

}  // namespace quorate::process
