// UnchangedKeys: the keys of quorum pools that commands wait for, and whose next change the
// replicas will report (quorum/replica_tracking.h). Such a key needs no check, so idle waiters cost
// the servers next to nothing. Pure.
//
//   a read of the key ─► begin() ─► a majority of notifiers ─► confirm() ─► a report ─►
//   invalidate()
//
// An entry outlasts its commands, because a client that has timed out asks again.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/time.h"

namespace quorate::redis {

class UnchangedKeys {
 public:
  struct State {
    base::Instant read_at{};  ///< the key has not changed since then
    bool exists = false;
  };

  /// Returns nothing if the key may have changed, or if its read is old.
  std::optional<State> find(uint32_t pool, std::string_view key, base::Instant now) const;
  /// Returns false if the key is unchanged, if its last begin() is recent, or if there is no room.
  bool may_begin(uint32_t pool, std::string_view key, base::Instant now) const;
  /// Notes the end of a read. REQUIRES: may_begin().
  void begin(uint32_t pool, std::string_view key, State state);
  /// Notes that the replicas will report each change after the read that ended at `read_at`.
  void confirm(uint32_t pool, std::string_view key, base::Instant read_at);
  void invalidate(uint32_t pool, std::string_view key);
  void invalidate_all(uint32_t pool) { pools_.erase(pool); }
  /// Returns true if the pool has keys left. Frees those that nobody has read again.
  bool forget_old(uint32_t pool, base::Instant now);

 private:
  enum class Stage : uint8_t { kBegun, kConfirmed, kChanged };
  struct Entry {
    State state;
    Stage stage = Stage::kBegun;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  std::map<uint32_t, Entries> pools_;
};

}  // namespace quorate::redis
