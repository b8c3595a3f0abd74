// SweepSchedule: decides when Sweeper runs, and how fast. A full pass covers all owned slots, and
// is followed by a rest. An urgent pass covers only slots that move or were never swept, and does
// not wait for the end of that rest.
#pragma once

#include <algorithm>
#include <cstdint>

#include "consensus/base/time.h"
#include "proxy/quorum/context.h"

namespace quorate::quorum {

class SweepSchedule {
 public:
  explicit SweepSchedule(const Context& context) : context_(context) {}

  /// Requests a full pass at `at`, or after the current rest if that ends later.
  void want_pass(base::Instant at);
  /// Requests a full pass after the configured pause.
  void want_pass_soon() { want_pass(context_.now() + context_.options().sweep_pause); }
  /// Requests an urgent pass for a slot that has just arrived, and for those that follow it.
  void expect_slots();
  /// Requests a pass for a key that becomes garbage at this time, and that no table has room for.
  void expect_garbage(int64_t at_ms);
  /// Returns the time for which such garbage has been waiting for the end of its pass.
  base::Duration lag() const;

  bool is_pass_due() const { return pass_at() <= context_.now(); }
  /// Returns true if the due pass is a full pass. Removes the request for the pass.
  bool take_due_pass();
  void begin_pass() {
    is_resting_ = false;
    began_ = context_.now();
  }
  /// Records that the due pass has no slots.
  void skip_pass() { garbage_of_pass_at_ = base::kNever; }
  /// Plans the next pass. `is_lacking`: a replica may still lack a key, or the pass skipped work.
  void end_pass(bool is_any_urgent, bool is_lacking);

  /// Returns false if the pass has used up Options::sweep_rate. The sweeper then wakes up in time.
  bool may_work();
  /// Takes the work for so many repaired keys from the rate.
  void charge(double keys) { budget_ -= keys; }
  /// Returns the number of keys that are compared or copied together.
  uint32_t batch_size() const;

  /// Makes the sweeper run no later than `at`.
  void wake_at(base::Instant at) { wakes_at_ = std::min(wakes_at_, at); }
  void wake_now() { wake_at(context_.now()); }
  void wake_for_next_pass() {
    if (is_resting_) wake_at(pass_at());
  }
  void clear_deadline() { wakes_at_ = base::kNever; }
  base::Instant next_deadline() const { return wakes_at_; }

 private:
  void hurry(base::Instant at);
  base::Instant pass_at() const;

  const Context& context_;

  bool is_resting_ = true;
  bool is_full_ = false;  // the kind of the last pass
  base::Instant wakes_at_ = base::kNever;
  base::Instant began_{};
  base::Instant next_urgent_ = base::kNever;
  base::Instant next_full_ = base::kNever;
  base::Instant rests_until_{};
  base::Instant slots_settle_at_{};
  base::Instant garbage_at_ = base::kNever;          // the earliest that the next pass must find
  base::Instant garbage_of_pass_at_ = base::kNever;  // the same for the running pass
  double budget_ = 0;                                // in repaired keys; negative after a batch
  base::Instant budget_at_{};
  base::Duration pause_{};                      // after a pass that left urgent slots
  base::Instant lacking_since_ = base::kNever;  // every pass since then left a replica incomplete
};

}  // namespace quorate::quorum
