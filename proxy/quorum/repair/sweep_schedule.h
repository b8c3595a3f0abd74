// SweepSchedule: decides when Sweeper runs. Every pass is followed by a rest period. A full pass
// covers all owned slots and waits for the end of that period. An urgent pass covers only slots
// that move or were never swept, and does not wait.
#pragma once

#include <algorithm>
#include <cstdint>

#include "consensus/base/time.h"
#include "proxy/quorum/context.h"

namespace quorate::quorum {

class SweepSchedule {
 public:
  explicit SweepSchedule(const Context& context);

  /// Requests a full pass at `at`, or after the current rest if that ends later.
  void want_pass(base::Instant at);
  /// Requests a full pass after the configured pause.
  void want_pass_soon() { want_pass(context_.now() + context_.options().sweep_pause); }
  /// Requests an urgent pass at `at`.
  void hurry(base::Instant at);
  /// Requests a pass that deletes a key after it has expired. 0 means no expiry.
  void expect_expiry(int64_t expires_at_ms);

  bool is_pass_due() const { return next_pass_ <= context_.now(); }
  /// Returns true if the due pass is a full pass. Removes the request for the pass.
  bool take_due_pass();
  void begin_pass() {
    is_resting_ = false;
    began_ = context_.now();
  }
  base::Instant pass_began() const { return began_; }
  /// Plans the next pass. `is_lacking`: a replica may still lack a key, or the pass skipped work.
  void end_pass(bool is_any_urgent, bool is_lacking);

  /// Makes the sweeper run no later than `at`.
  void wake_at(base::Instant at) { wakes_at_ = std::min(wakes_at_, at); }
  void wake_now() { wake_at(context_.now()); }
  void wake_for_next_pass() {
    if (is_resting_) wake_at(next_pass_);
  }
  void clear_deadline() { wakes_at_ = base::kNever; }
  base::Instant next_deadline() const { return wakes_at_; }

 private:
  const Context& context_;

  bool is_resting_ = true;
  base::Instant wakes_at_ = base::kNever;
  base::Instant began_{};
  base::Instant next_pass_ = base::kNever;  // urgent or whole
  base::Instant next_full_ = base::kNever;
  base::Instant rests_until_{};
  base::Duration pause_{};                      // after a pass that left urgent slots
  base::Instant lacking_since_ = base::kNever;  // every pass since then left a replica incomplete
};

}  // namespace quorate::quorum
