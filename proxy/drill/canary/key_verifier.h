// KeyVerifier: the keys that take no more writes. It reads them again and again, at growing
// intervals, and deletes each after its last check.
//
//   closed ─► read, read … ─► old enough, or the run ends ─► last read ─► verdict ─► delete
//
// Each client has a queue of its own, so the keys of a stalled backend do not delay the others.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "proxy/drill/canary/verdicts.h"

namespace quorate::canary {

class KeyVerifier {
 public:
  KeyVerifier(const WorkloadOptions& options, const CanaryStats& stats, size_t clients)
      : options_(options), stats_(stats), queues_(clients) {}

  void add(TrackedKey key, uint32_t client, base::Instant now);
  /// Makes the next check of each key its last one, and makes it due.
  void finish(base::Instant now);

  /// Returns a check that is due, if any.
  std::optional<Operation> next(base::Instant now);
  void on_reply(const Operation& operation, const Reply& reply, base::Instant now);

  bool empty() const { return entries_.empty(); }
  /// Returns the time of the last check that succeeded, or of finish().
  base::Instant last_progress() const { return last_progress_; }
  /// Returns the verdicts on all keys. With `is_over`, keys without a last check are unchecked.
  Verdicts verdicts(bool is_over) const;

 private:
  struct Entry {
    TrackedKey tracked;
    uint32_t client = 0;
    base::Instant closed{};
    base::Instant last_from{};  ///< a read that begins then or later is the last check
    bool is_searched = false;
    bool is_evaluated = false;  ///< only the deletion is left
    uint32_t failed_deletions = 0;
  };
  struct Queue {
    std::set<std::pair<base::Instant, uint64_t>> due;  ///< time and key number
    uint32_t in_flight = 0;
  };

  /// Returns when the key's next command is due.
  base::Instant on_read(Entry& entry, const Operation& operation, const Reply& reply,
                        base::Instant now);
  void evaluate(Entry& entry, bool is_checked);

  const WorkloadOptions& options_;
  const CanaryStats& stats_;
  std::map<uint64_t, Entry> entries_;  ///< by key number, so the oldest is first
  std::vector<Queue> queues_;
  size_t next_queue_ = 0;
  uint32_t in_flight_ = 0;
  bool is_finishing_ = false;
  base::Instant last_progress_{};
  Verdicts evaluated_;
};

}  // namespace quorate::canary
