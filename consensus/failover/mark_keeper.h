// MarkKeeper: keeps the map's view in the mark at the primary, from where it reaches the replicas.
//
// A mark that is missing or forged (mark_judgment.h), also at a replica only, is written again
// after a commit. Only the real leader can make one. The repairs are paced, so that a client cannot
// fill the Raft log with them.
//
// The keeper also begins and ends the sequence number (data_mark.h). Each time it raises the view,
// so all numbers of one view can be compared.
#pragma once

#include "consensus/failover/mark_changes.h"
#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Returns true if it has proposed the key for the MACs of the shard's marks.
bool propose_mark_key(ShardServers& servers);

class MarkKeeper {
 public:
  /// Writes the map's view at the primary, or raises the map's view to the primary's.
  void step(ShardServers& servers);

  /// Returns true if the mark keeps changing.
  bool is_mark_changed(base::Instant now) const { return changes_.are_repeated(now); }

 private:
  bool is_missing_at_replica(const ShardServers& servers, const ServerState& primary) const;
  /// Returns true if it has proposed a view in which the sequence number begins or ends.
  bool propose_sequence(ShardServers& servers, const ServerState& primary);
  void repair(ShardServers& servers, const ServerState& primary, const cluster::DataMark& mark);

  cluster::DataMark shown_;  // the true mark that the primary has shown since the last write
  uint64_t shown_at_ = 0;    // the primary's offset at the first such poll
  base::Instant next_repair_{};
  base::Instant next_sequence_{};
  base::Duration sequence_pause_{};
  MarkChanges changes_;
};

}  // namespace quorate::failover
