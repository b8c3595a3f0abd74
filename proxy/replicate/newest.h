// The newest state of a key, chosen from what its members have told the owner. Pure.
//
// The highest version wins, and a blank member counts as "deleted at its floor". A damaged server
// could delete a value that way, by a false floor, type or expiry. So a majority that holds the
// same value refutes it, and without such a majority the owner waits for the members that it has
// asked.
#pragma once

#include <cstdint>

#include "proxy/replicate/operation.h"

namespace quorate::replicate {

struct Newest {
  uint8_t place = 0;         ///< a member that has it
  PlaceMask refuted = 0;     ///< members whose answer a majority has shown to be false
  bool is_disputed = false;  ///< one member's word stands against another one's value
};

/// Returns true if both members hold the same version with the same type and expiry, or nothing.
inline bool hold_the_same(const Vote& one, const Vote& other) {
  return one.is_blank == other.is_blank && one.version == other.version && one.type == other.type &&
         one.expires_at_ms == other.expires_at_ms;
}

/// REQUIRES: at least one of the operation's votes is kRead.
Newest newest_of(const Operation& operation);

}  // namespace quorate::replicate
