// Expirer: deletes the keys of this worker's slots when they expire, without a scan. It learns of
// expiries from the owner's writes and from sweeps. When a key is due, an operation reads it or
// uses its cached state, and so writes a tombstone only if the key has really expired. The index is
// therefore only a hint.
//
// A locked key and the record of a transaction are due after a pause, too. Their coordinator may
// have died, and then only a question ends them (transactions/lock_waits.h).
//
// The index holds the keys up to limits::kExpiryHorizon, as far as they fit. For the other keys, a
// sweep is requested in time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/gc/expiry_index.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct ExpirerDependencies {
  const Context& context_;
  Operations& operations_;
  Timers& timers_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;
  LockWaits& lock_waits_;
};

class Expirer : ExpirerDependencies {
 public:
  explicit Expirer(const ExpirerDependencies& dependencies) : ExpirerDependencies(dependencies) {}

  /// Records the key's newest chosen state.
  void note_state(const Key& key, bool is_present, int64_t expires_at_ms, bool is_locked);
  /// Records the expiry of a key that a sweep has found.
  void note_expiry(std::string_view key, int64_t expires_at_ms);

  /// Returns true if further keys may push others out of the index.
  bool is_crowded() const { return index_.bytes() > max_bytes() / 2; }

  void on_time();
  base::Instant next_deadline() const;
  /// Returns the time for which a due key has been waiting.
  base::Duration lag() const;

 private:
  /// Returns true if the key is new in the index.
  bool add(std::string_view key, uint64_t hash, int64_t due_ms);
  size_t max_bytes() const;
  void check(std::string_view key);
  /// Returns the time until the first key is due, which is negative if that key is overdue.
  base::Duration time_left() const;
  bool has_room(uint32_t checks) const;
  int64_t after_pause_ms() const;

  ExpiryIndex index_;
  /// Checks that may start beyond limits::kExpiryChecks. While keys are overdue, each write of a
  /// new key adds two. So clients cannot write expiring keys faster than they are deleted.
  uint32_t credits_ = 0;
  std::string name_;  // reused buffers
  redis::QuorumCommand exists_;
};

}  // namespace quorate::quorum
