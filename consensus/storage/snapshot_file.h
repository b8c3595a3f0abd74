// Snapshot files, named snapshot-<index, 16 hex digits>. A snapshot is written under a temporary
// name, synced, and then renamed. So a file with the final name is either complete or corrupt.
//
//   "QUORATE\n" version:4 index:8 term:8 configuration(length:4 …) state(length:8 …) crc:4
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "consensus/raft/entry.h"
#include "consensus/storage/error.h"

namespace quorate::storage {

inline constexpr std::string_view kPartialSuffix = ".partial";

std::string snapshot_name(raft::Index index);
/// Returns the index in a snapshot's file name, or nullopt for any other name.
std::optional<raft::Index> snapshot_index(std::string_view name);

std::string encode_snapshot(const raft::Snapshot& snapshot);
Result<raft::SnapshotRef> decode_snapshot(const std::string& name, std::string_view bytes);

}  // namespace quorate::storage
