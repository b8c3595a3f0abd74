// Persistence: what a Redis server keeps on its disk, and so what a power failure costs it.
#pragma once

#include <cstdint>

namespace quorate::cluster {

/// From kNone on, a higher value keeps more. The values are stored in the Raft log.
enum class Persistence : uint8_t {
  kUnknown,      ///< nobody has asked, or the server does not tell
  kNone,         ///< no `save` rule, and no append-only file
  kSnapshots,    ///< only `save` rules
  kUnsyncedLog,  ///< an append-only file that the kernel syncs when it likes
  kEverySecond,  ///< `appendfsync everysec`
  kAlways,       ///< `appendfsync always`: the server syncs each write before it answers
};

constexpr bool has_files(Persistence persistence) { return persistence > Persistence::kNone; }
/// A server with an append-only file starts from that file, and ignores its snapshot.
constexpr bool has_log(Persistence persistence) { return persistence > Persistence::kSnapshots; }

}  // namespace quorate::cluster
