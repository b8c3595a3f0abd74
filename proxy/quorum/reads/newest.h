// Chooses the newest state of a key from the answers to the owner's read. Pure.
//
// The highest version wins, and a blank replica counts as deleted at its GC watermark. A damaged
// server could thus delete a value with a false watermark, type or expiry. So a majority that holds
// the same value refutes that server. Without such a majority, the owner waits for the remaining
// answers.
#pragma once

#include <cstdint>

#include "proxy/quorum/operation.h"

namespace quorate::quorum {

struct Newest {
  uint8_t replica = 0;       ///< a replica that has the newest state
  ReplicaMask refuted = 0;   ///< replicas whose answer a majority has shown to be false
  bool is_disputed = false;  ///< a single replica contradicts another replica's value
};

/// Returns true if both replicas are blank, or hold the same version, type and expiry.
inline bool hold_the_same(const Vote& one, const Vote& other) {
  return one.is_blank == other.is_blank && one.version == other.version && one.type == other.type &&
         one.expires_at_ms == other.expires_at_ms;
}

/// REQUIRES: at least one of the operation's votes is kRead.
Newest newest_of(const Operation& operation);

}  // namespace quorate::quorum
