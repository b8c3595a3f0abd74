// SlotRewriter: frees the tombstones of a byzantine pool. One server could delete any key with a
// false GC watermark, so the group keeps the watermarks. A watermark needs no complete replica,
// because no value is left at or below it:
//
//   a sweep counts ─► the next sweep writes each value again ─► the group raises the watermark and
//   the slot's configuration ─► the sweep of the new term drops the tombstones up to the watermark
//
// The new configuration shuts out the proxies that still have the old watermark.
#pragma once

#include <vector>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct SlotRewriterDependencies {
  const Context& context_;
  Output& output_;
  AcceptorRequests& requests_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;
  const SweepState& sweep_state_;
};

class SlotRewriter : SlotRewriterDependencies {
 public:
  explicit SlotRewriter(const SlotRewriterDependencies& dependencies);

  /// Chooses the slots of the pass that are rewritten.
  void begin_pass();
  /// Returns true if this pass must write the state again.
  bool must_rewrite(uint16_t slot, const Vote& state) const;
  /// Counts the key, or drops its tombstone. A quorum has the state of the replica `newest`.
  void on_checked(const Operation& operation, uint8_t newest);
  /// Records the result of the pass. REQUIRES: the slot is in the pass, and was swept.
  void on_swept(uint16_t slot);
  /// Asks the group for the watermarks of the rewritten slots, and again until it has them.
  void request_watermarks();

 private:
  struct Record {
    uint32_t values = 0;  // as the last pass has counted them
    uint32_t tombstones = 0;
    bool is_in_rewrite = false;
    base::Instant not_before{};
    base::Version watermark;  // set once no value is left up to here
  };

  bool awaits_group(uint16_t slot) const;

  std::vector<Record> records_;  // by slot; empty if the servers keep the watermarks
};

}  // namespace quorate::quorum
