// The sequence number: a counter in the data of a shard whose servers keep files. It tells which of
// two copies is newer, and whether a restart has lost a write (restart_proof.h).
//
// The leader sets the key to kFirstSequence, and only together with a higher view. A worker adds
// INCR to each ack round that covers a write (proxy/relay/shards/sequence_tracker.h). So every
// acknowledged write is followed by a higher number in the replication stream and in the files.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

namespace quorate::cluster {

/// The key of the number, in database 0 of a Redis server.
inline constexpr std::string_view kSequenceKey = "~q:seq";
/// INCR begins at 1 if the key was evicted or deleted. So a lower number than this tells nothing.
inline constexpr uint64_t kFirstSequence = 1'000'000'000'000'000;

/// A place in the history of a shard. Data has every write up to its own position, as long as both
/// belong to one primary term.
struct WritePosition {
  /// The value of `sequence` for a write that may be anywhere in its view.
  static constexpr uint64_t kAnywhere = UINT64_MAX;

  uint32_t view = 0;
  uint64_t sequence = 0;

  auto operator<=>(const WritePosition&) const = default;  // NOLINT(modernize-use-nullptr)
};

}  // namespace quorate::cluster
