// A member's durable state (entries, hard state, snapshots), and the orders that write it to disk.
//
// Entries and snapshots are immutable. The log, outgoing messages and the disk queue share them by
// pointer.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/raft/configuration.h"
#include "consensus/raft/ids.h"

namespace quorate::raft {

/// A new leader's first entry. Committing it commits earlier leaders' entries too (§3.6.2, §6.4).
struct Noop {
  bool operator==(const Noop&) const = default;
};

/// A change of the replicated state; opaque here.
struct Command {
  std::string bytes;

  bool operator==(const Command&) const = default;
};

/// The order of the alternatives is part of the encoding: add new alternatives at the end.
using EntryData = std::variant<Noop, Command, Configuration>;

struct Entry {
  Term term = 0;
  Index index = 0;
  EntryData data;

  bool operator==(const Entry&) const = default;
};

using EntryRef = std::shared_ptr<const Entry>;

/// Returns the bytes that an entry counts against size limits: roughly its size on the wire.
size_t cost(const Entry& entry);

/// The term and the vote, which must survive a crash (the paper's persistent state).
struct HardState {
  Term term = 0;
  std::optional<MemberId> vote;  ///< the candidate that this member voted for in `term`

  bool operator==(const HardState&) const = default;
};

/// Identifies a snapshot's exact bytes: two members' snapshots at the same index may differ.
struct SnapshotHead {
  Index index = 0;  ///< the last entry that the snapshot covers
  Term term = 0;    ///< the term of that entry
  uint64_t size = 0;
  uint32_t checksum = 0;  ///< CRC-32C of the state

  bool operator==(const SnapshotHead&) const = default;
};

/// The replicated state after an entry, and the configuration in force there (§5.1).
struct Snapshot {
  SnapshotHead head;
  Configuration configuration;
  std::string state;  ///< opaque here
};

using SnapshotRef = std::shared_ptr<const Snapshot>;

SnapshotRef make_snapshot(Index index, Term term, Configuration configuration, std::string state);

/// One write order for the disk. Orders run by ascending `sequence`, and several may share one
/// fsync. An order writes the hard state, then the snapshot, then the entries.
struct Persist {
  uint64_t sequence = 0;
  std::optional<HardState> hard_state;
  SnapshotRef snapshot;
  bool snapshot_replaces_log = false;  ///< the leader sent the snapshot; discard the old log
  /// Consecutive entries. They replace all entries on disk from their first index on.
  std::vector<EntryRef> entries;
};

/// The state that a member reads from its disk at startup.
struct Durable {
  HardState hard_state;
  SnapshotRef snapshot;           ///< null if the log begins at index 1
  std::vector<EntryRef> entries;  ///< consecutive, from just after the snapshot
};

/// Returns the first write order of a founding member: entry 1 in term 1 holds the configuration.
/// All founders write the same entry, so it is committed from the start. A member that joins later
/// starts with an empty disk instead, and the leader contacts it.
Persist founding(const Configuration& configuration);

}  // namespace quorate::raft
