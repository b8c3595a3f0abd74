// The acceptor's requests about many keys, which sweeps and the garbage collector send
// (acceptor.h). Unless stated otherwise, the keys may belong to any slots, and Target names neither
// a slot nor a key.
#pragma once

#include <cstdint>
#include <string_view>

#include "consensus/base/version.h"

namespace quorate::redis::acceptor {

/// A sequence of RESP bulk strings.
struct Bulks {
  std::string_view bytes;
  uint32_t count = 0;
};

/// Reads the fences of slots. Answer::reply has "T:S|C" or nil for each slot.
struct ReadFences {
  Bulks slots;
};
/// Lists the next keys that have a meta. Answer::reply has the names of their metas.
struct ListKeys {
  std::string_view cursor = "0";
  uint32_t count = 100;  ///< a hint
};
/// Reads metas. Answer::reply has a meta or nil for each key. The answer is kTorn if the number of
/// the keys' values does not fit the metas. REQUIRES: at least one key, and no key twice.
struct ReadMetas {
  Bulks keys;
};
/// Reads states. Answer::reply has a meta and a state for each key: nothing for a tombstone, the
/// value of a string, or else a dump. Both are empty if the key is blank or torn, or if the state
/// is larger than `largest` bytes. The reply ends early once it has more than `largest` bytes of
/// states.
struct DumpKeys {
  Bulks keys;
  uint64_t largest = 0;
};
/// Stores chosen states under their own versions. Each key has five bulks: its slot, the term, its
/// name, and the meta and the state from DumpKeys. Answer::reply has "1" for each key that has the
/// version now. It has "0" if the slot has another term, the key has a newer version, the key is
/// blank at a watermark that is not older, or the dump is refused. REQUIRES: no meta holds a lock.
struct CopyKeys {
  Bulks keys;
};
/// Drops keys and their slots' GC watermarks from a former replica. Each key has three bulks: its
/// slot, the term and its name. Answer::elements counts the keys whose slot had that term.
struct Purge {
  Bulks keys;
};
/// Declares that a blank key of the target's slot counts as deleted, up to `counter` of this term.
/// Only complete replicas get it. Then drops the tombstones of the given keys, unless they are
/// newer or locked. Answer::elements counts the dropped tombstones.
struct RaiseWatermark {
  base::Term term;
  uint64_t counter = 0;
  Bulks tombstones{};
  /// For an incomplete replica, once a quorum has the watermark: the replica keeps its own
  /// watermark, and only refuses late writes up to `counter`.
  bool only_drops = false;
};

}  // namespace quorate::redis::acceptor
