#include "proxy/control/deletes/io/kept_deletes_log.h"

#include <string>

#include "proxy/common/log.h"

namespace quorate::control {

void KeptDeletesLog::close() {
  kept_.give_up();
  log_losses();
}

void KeptDeletesLog::log_losses() {
  for (const relay::KeptDeletes::Loss& loss : kept_.take_losses()) {
    common::log_warn(
        loss.is_overflow ? "too many kept deletes, the server will be purged"
                         : "kept deletes are given up",
        {{"pool", loss.pool}, {"backend", loss.server}, {"keys", std::to_string(loss.keys)}});
  }
}

}  // namespace quorate::control
