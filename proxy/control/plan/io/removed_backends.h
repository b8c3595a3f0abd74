// RemovedBackends: makes the map forget old removed backends, which count against kMaxBackends. The
// newest stay, because `status` still tells about a removed server that the leader cannot release.
//
// Runs on the control loop. A component of Process.
#pragma once

#include "proxy/control/io/component.h"

namespace quorate::control {

class RemovedBackends final : public Component {
 public:
  void on_tick(const Tick& tick) override;

 private:
  cluster::Index checked_index_ = 0;
  bool is_requesting_ = false;
};

}  // namespace quorate::control
