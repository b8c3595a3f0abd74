// RetryPolicy: repeats a step after a transient error, and ends the work on a signal.
#pragma once

#include <functional>

#include "consensus/base/time.h"
#include "proxy/cli/backup/progress.h"
#include "proxy/cli/drill/interruptions.h"

namespace quorate::backup {

class RetryPolicy {
 public:
  RetryPolicy(base::Duration length, Progress& progress) : length_(length), progress_(progress) {}

  /// Runs `step` until it ends without a TransientError: at least twice, and for the whole length.
  /// Then throws a plain Error. REQUIRES: a repetition of the step does no harm.
  void run(const std::function<void()>& step);
  /// Throws if a signal has arrived that is not tolerated.
  void check() const;
  bool has_repeated() const { return has_repeated_; }

  /// From now on the first signal only sets is_asked_to_end().
  void tolerate_one_signal() { tolerated_ = 1; }
  /// From now on any further signal ends the work.
  void tolerate_no_more() { tolerated_ = signals_.count(); }
  bool is_asked_to_end() const { return signals_.count() > 0; }

 private:
  base::Duration length_;
  Progress& progress_;
  cli::Interruptions signals_;
  int tolerated_ = 0;
  bool has_repeated_ = false;
};

}  // namespace quorate::backup
