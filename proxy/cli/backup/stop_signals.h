// StopSignals: decides which signals end a backup, a restore or an import. The command's
// RetryPolicy asks it between the steps.
#pragma once

#include <optional>
#include <string>

#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/cli/drill/interruptions.h"

namespace quorate::backup {

class StopSignals {
 public:
  /// Returns why the work must end, or nullopt.
  std::optional<std::string> interruption() const {
    if (signals_.count() > tolerated_) return "stopped by " + signals_.last();
    return std::nullopt;
  }
  /// From now on the first signal only sets is_asked_to_end().
  void tolerate_one() { tolerated_ = 1; }
  /// From now on any further signal ends the work.
  void tolerate_no_more() { tolerated_ = signals_.count(); }
  bool is_asked_to_end() const { return signals_.count() > 0; }

 private:
  cli::Interruptions signals_;
  int tolerated_ = 0;
};

/// REQUIRES: the arguments outlive the RetryPolicy.
inline RetryPolicy::Callbacks retry_callbacks(Progress& progress, const StopSignals& signals) {
  return {.note = [&progress](const std::string& line) { progress.note(line); },
          .interruption = [&signals] { return signals.interruption(); }};
}

}  // namespace quorate::backup
