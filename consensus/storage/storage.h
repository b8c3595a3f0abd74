// Storage: a member's log, hard state and snapshots on disk.
//
// Storage runs the core's write orders (raft::Persist) in sequence. append() writes, and sync()
// makes the writes durable; several orders may share one sync. The caller may call on_persisted
// only after sync(). A snapshot is durable when append() returns, because the log before it may
// then be removed.
//
// Storage blocks on the disk, so it belongs to one thread, which must not be the core's thread.
// Every error is final: all later calls return it too, and the member must stop. A failed sync is
// not retried, because the kernel may have dropped the unwritten pages. The next recovery
// determines which bytes are durable (segment.h).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/storage/recovery.h"
#include "consensus/storage/segment.h"

namespace quorate::storage {

struct StorageOptions {
  uint64_t segment_bytes = uint64_t{8} << 20;  ///< a new segment starts above this size
};

class Storage {
 public:
  struct Opened;
  /// Recovers the stored state and starts a new segment. `directory` must outlive the Storage.
  static Result<Opened> open(Directory& directory, const StorageOptions& options = {});

  Status append(const raft::Persist& order);
  Status sync();

  size_t segment_count() const { return segments_.size(); }

 private:
  Storage(Directory& directory, const StorageOptions& options, const Recovery& recovery);
  Status write_order(const raft::Persist& order);
  Status begin_segment(uint64_t number, uint64_t previous, const Recovery* restart);
  Status sync_segment();
  Status remove_segments(raft::Index through);
  Status save_snapshot(const raft::Snapshot& snapshot);
  Status remember(Status status);

  void put_unproven(const Recovery& recovery);
  void put_hard_state();
  void put_entry(const raft::Entry& entry);
  void put_reset(const raft::SnapshotHead& head);
  void put_record(RecordKind kind, uint64_t term, uint64_t index, std::string_view payload);
  Status write();

  Directory& directory_;
  StorageOptions options_;
  std::optional<Error> failed_;

  raft::HardState hard_state_;
  raft::Index last_index_ = 0;
  std::string snapshot_file_;          ///< empty if no snapshot exists
  std::vector<KeptSegment> segments_;  ///< the last segment is being written
  uint64_t previous_end_ = 0;          ///< `previous_end` for the next segment's header

  std::unique_ptr<File> file_;
  uint64_t offset_ = 0;  ///< the position of the next record
  uint64_t synced_ = 0;  ///< the segment is durable up to this offset
  std::string buffer_;   ///< records that are not written yet
  std::string payload_;  ///< reused buffer for a record's payload
};

struct Storage::Opened {
  std::unique_ptr<Storage> storage;
  raft::Durable durable;
  bool empty = false;  ///< no state was found: the member is founding or joining a group
  std::vector<TornTail> torn_tails;
};

}  // namespace quorate::storage
