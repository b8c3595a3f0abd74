// AbsentKeys: the owner's record of the version since which a watched key has been absent.
//
// The servers know only an upper bound of a key's last change: its tombstone or, once that is
// dropped, the GC watermark of the slot. That bound is safe for WATCH, but it also rises when other
// keys are deleted, or when a command finds nothing to do. This table prevents such needless
// aborts.
//
// The table is a cache of fixed size, so keys may displace each other. An entry counts only within
// its term, because the owner has seen every write of that term.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "consensus/base/version.h"

namespace quorate::quorum {

class AbsentKeys {
 public:
  /// Records that the key with this hash is absent at the version `now`.
  void note_absent(uint64_t hash, const base::Version& now) {
    entries_.resize(kEntries);
    if (!is_absent_since(hash, now)) entries_[hash % kEntries] = {hash, now};
  }

  /// Records that a write has created the key.
  void note_made(uint64_t hash) {
    if (!entries_.empty() && entries_[hash % kEntries].hash == hash) entries_[hash % kEntries] = {};
  }

  /// Returns false if the key may have existed after `version`. REQUIRES: `version` belongs to the
  /// slot's current term.
  bool is_absent_since(uint64_t hash, const base::Version& version) const {
    if (entries_.empty()) return false;
    const Entry& entry = entries_[hash % kEntries];
    return entry.hash == hash && entry.since.term == version.term && entry.since <= version;
  }

 private:
  static constexpr size_t kEntries = 32'749;  // a prime, as the hashes of one worker share bits
  struct Entry {
    uint64_t hash = 0;
    base::Version since;
  };
  std::vector<Entry> entries_;  // empty until a key is watched
};

}  // namespace quorate::quorum
