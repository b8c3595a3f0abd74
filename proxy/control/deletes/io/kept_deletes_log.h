// KeptDeletesLog: logs the kept deletes (relay/shared/kept_deletes.h) that this proxy gives up.
//
// Runs on the control loop. A component of Process.
#pragma once

#include "proxy/control/io/component.h"
#include "proxy/relay/shared/kept_deletes.h"

namespace quorate::control {

class KeptDeletesLog final : public Component {
 public:
  explicit KeptDeletesLog(relay::KeptDeletes& kept) : kept_(kept) {}

  void on_tick(const Tick&) override { log_losses(); }
  void close() override;

 private:
  void log_losses();

  relay::KeptDeletes& kept_;
};

}  // namespace quorate::control
