// Outage: decides when the unanswered probes of one backend begin to count as failures.
//
// A backend is *dead* if connections are refused, reset or time out, or if it replies with an
// error. A dead backend fails after `grace`, which tolerates one closed connection or a quick
// restart. A backend is *silent* if it accepts connections but does not reply, as during a long
// command. A silent backend fails after `busy_timeout`, unless it answers other proxies.
//
// With a `busy_threshold`, silence fails after that shorter time, and only -BUSY gets the whole
// `busy_timeout`. Shortly before its end the script is killed, which spares the shard a failover.
//
// Invariant: after one failure, every probe fails until a reply arrives. Pure. Called by Prober.
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/base/time.h"

namespace quorate::control {

/// The reason why a probe was not answered.
enum class Symptom : uint8_t {
  kSilent,       ///< connected, but no answer yet
  kBusy,         ///< the answer was -BUSY
  kUnreachable,  ///< no connection was made in time
  kRefused,      ///< the connection was refused or closed, or the answer was an error
};

struct OutageLimits {
  base::Duration grace{};
  base::Duration busy_timeout{};
  std::optional<base::Duration> busy_threshold{};
};

class Outage {
 public:
  /// Ends the outage.
  void on_answer();
  /// Ends the wait for busy_timeout, because the backend is known not to be busy.
  void on_broken_link() { ++failures_; }
  /// Restarts the silence timer after a handshake reply, unless busy_timeout has already passed.
  void on_progress(base::Instant now);
  /// Leaves out a time in which this process did not run, during the probe that `began`. An answer
  /// may be waiting unread.
  void on_own_pause(base::Duration pause, base::Instant began, base::Instant now);
  /// Returns true if the probe that ran from `began` to `now` counts as a failure.
  bool on_symptom(Symptom symptom, base::Instant began, base::Instant now, OutageLimits limits);

  /// Returns true if the next probe that is not answered will count.
  bool is_overdue() const { return is_overdue_; }
  /// Returns true if a script that keeps the backend busy should be killed now.
  bool is_kill_due(base::Instant now, const OutageLimits& limits) const;
  /// Returns the number of failed probes in a row.
  uint64_t failures() const { return failures_; }
  /// Returns zero if there is no outage.
  base::Duration length(base::Instant now) const {
    return since_ == base::kNever ? base::Duration::zero() : now - since_;
  }

 private:
  base::Instant since_ = base::kNever;
  base::Instant refused_since_ = base::kNever;
  uint64_t failures_ = 0;
  bool is_overdue_ = false;  // an earlier probe has ended after busy_timeout
  bool has_been_busy_ = false;
  bool has_answered_ = false;
};

}  // namespace quorate::control
