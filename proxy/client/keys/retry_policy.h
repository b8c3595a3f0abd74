// RetryPolicy: repeats a step of a copy after a transient error, and lets its owner end the work.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "consensus/base/time.h"

namespace quorate::keys {

class RetryPolicy {
 public:
  struct Callbacks {
    /// Tells the operator that a step is repeated.
    std::function<void(const std::string& line)> note;
    /// Returns why the work must end now, or nullopt.
    std::function<std::optional<std::string>()> interruption;
  };

  /// Without a `length`, no step is repeated, and a TransientError reaches the caller.
  RetryPolicy(std::optional<base::Duration> length, Callbacks callbacks)
      : length_(length), callbacks_(std::move(callbacks)) {}

  /// Runs `step` until it ends without a TransientError: at least twice, and for the whole length.
  /// Then throws a RepeatedError. REQUIRES: a repetition of the step does no harm.
  void run(const std::function<void()>& step);
  /// Throws if the work must end.
  void check() const;
  bool has_repeated() const { return has_repeated_; }

 private:
  std::optional<base::Duration> length_;
  Callbacks callbacks_;
  bool has_repeated_ = false;
};

}  // namespace quorate::keys
