// Outage: decides from which moment on the unanswered probes of one backend count as failures.
//
// A backend is *dead* when connections to it are refused, reset or cannot be made, or when it
// answers with an error. That counts after `grace`, so that one closed connection or a quick
// restart does not. A backend is *silent* when it accepts connections and answers nothing, as a
// server does during a long command. That counts after `busy_timeout`.
//
// Invariant: after one probe has counted, all count until one is answered. Pure; the Prober calls.
#pragma once

#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::control {

/// Why a probe was not answered.
enum class Symptom : uint8_t {
  kSilent,       ///< connected, but no answer yet, or -BUSY
  kUnreachable,  ///< no connection was made in time
  kRefused,      ///< the connection was refused or closed, or the answer was an error
};

struct OutageLimits {
  base::Duration grace{};
  base::Duration busy_timeout{};
};

class Outage {
 public:
  /// A probe was answered: the outage is over.
  void on_answer();
  /// A part of the handshake was answered: the silence begins anew, unless it is too long already.
  void on_progress(base::Instant now);
  /// Returns true if the probe that ran from `began` to `now` counts as a failure.
  bool on_symptom(Symptom symptom, base::Instant began, base::Instant now, OutageLimits limits);

  /// Probes in a row that have counted.
  uint64_t failures() const { return failures_; }
  /// Zero if there is no outage.
  base::Duration length(base::Instant now) const {
    return since_ == base::kNever ? base::Duration::zero() : now - since_;
  }

 private:
  base::Instant since_ = base::kNever;
  base::Instant refused_since_ = base::kNever;
  uint64_t failures_ = 0;
  bool is_overdue_ = false;  // an earlier probe has ended after busy_timeout
  bool has_answered_ = false;
};

}  // namespace quorate::control
