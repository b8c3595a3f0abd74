// The arguments and results of choosing a link (links.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "consensus/base/limits.h"

namespace quorate::relay {

/// The kind of link that a request needs.
enum class Use : uint8_t {
  kAny,       ///< a side link if the session had large replies lately, else a main link
  kModerate,  ///< a side link if one is free, else a main link
  kLarge,     ///< a side link
  kShared,    ///< a main link, unless the session already has requests on a side link
};

/// Returns the use for a command of `bytes`, which are more than one read. Clients that stall in
/// their uploads can occupy all side links, and must not stop a client with moderate values.
inline Use use_for_large(size_t bytes) {
  return bytes <= limits::kModerateCommandBytes ? Use::kModerate : Use::kLarge;
}

enum class Pick : uint8_t {
  kLink,         ///< the link takes the request now
  kUnavailable,  ///< the backend is down, or no suitable link is left: refuse the command
  kWait,         ///< the command is dispatched again later
};

enum class PinResult : uint8_t {
  kPinned,
  kUnavailable,  ///< the backend is down: refuse the command
  kAllLent,      ///< every pinned link is in use: refuse the command
  kWait,         ///< as Pick::kWait; a command with several steps gets Dialect::next_step()
};

}  // namespace quorate::relay
