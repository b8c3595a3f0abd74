// Recovery: reads a directory and returns the member's durable state, or an error. Recovery writes
// nothing; Storage then starts a new segment and removes obsolete files.
//
// segment.h explains how corruption is distinguished from a torn write. Recovery also checks that
// the segments form one chain, that indexes have no gap, and that no term exceeds the hard state's.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/raft/entry.h"
#include "consensus/storage/directory.h"

namespace quorate::storage {

/// Bytes at the end of the log that a crash left unfinished. These bytes were never acknowledged
/// and are ignored; the caller should log them.
struct TornTail {
  std::string file;
  uint64_t offset = 0;
  uint64_t bytes = 0;
};

struct KeptSegment {
  uint64_t number = 0;
  raft::Index max_index = 0;  ///< the highest index of an entry in the segment
};

struct Recovery {
  raft::Durable durable;
  bool empty = true;  ///< nothing was ever written here
  std::vector<TornTail> torn_tails;

  // For the writer.
  std::vector<KeptSegment> segments;    ///< the chain, oldest first
  std::vector<std::string> dead_files;  ///< obsolete files, to be removed
  uint64_t highest_number = 0;          ///< the highest segment number seen
  uint64_t proven_end = 0;              ///< the last segment is proven durable up to here
  raft::Index unproven_from = 0;        ///< the first entry after proven_end, or 0
  bool restart_log = false;             ///< the log on disk has to begin again at the snapshot
  raft::Index last_index = 0;           ///< the index of the last entry or snapshot
};

Result<Recovery> recover(Directory& directory);

}  // namespace quorate::storage
