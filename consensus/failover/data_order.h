// DataOrder: tells which server of a shard has the newest data, from the offsets, marks, sequence
// numbers and files that the servers show. An unclean election asks. Pure.
#pragma once

#include <cstdint>
#include <tuple>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Returns the view of the server's data. A primary that was made a replica has the newest data
/// until its full resync, also if eviction has taken the key. Other data without a mark is at least
/// as new as the primary term if it shows that term's stream.
uint32_t view_of_data(const cluster::Shard& shard, const ServerState& seen);
bool has_diverged(const cluster::Shard& shard, cluster::BackendSerial backend);
/// Returns true if the server has keys of the present primary term, but has skipped commands.
bool is_diverged_copy(const ShardServers& servers, cluster::BackendSerial backend);
/// Returns the view of the server's mark, or 0 if a script may have invented that mark.
uint32_t authentic_view(const cluster::Shard& shard, const ServerState& seen);
/// Returns true if two servers have diverged in the same way: the same software has failed equally
/// often in the same stream. `one` then has nothing that `other` lacks, unless it is ahead.
bool has_skipped_the_same(const ShardServers& servers, cluster::BackendSerial one,
                          cluster::BackendSerial other);
bool has_diverged_copy(const ShardServers& servers);
/// Returns true if `one` has got no more of the primary's stream than `best`, and gets no more.
bool is_not_ahead(const cluster::Shard& shard, const ServerState* one, const ServerState& best);
/// Returns a positive number if `one` has later writes than `other`, and a negative one if it has
/// fewer. Returns 0 if their sequence numbers are equal, unknown, or of different views.
int compare_sequences(const ServerState& one, const ServerState& other);

/// Orders the servers of a shard by their data, when no replica is in sync.
class DataOrder {
 public:
  /// `is_demoted` is true if the primary's server has been a replica, or has had other data.
  DataOrder(const ShardServers& servers, bool is_demoted);

  struct Data {
    cluster::BackendSerial backend;
    const ServerState& seen;
  };

  /// The primary's append-only file gives no offset. Unless a sequence number shows otherwise, it
  /// has all that a replica has.
  bool has_log(Data data) const;
  /// A script can change a mark, so marks decide only if offsets cannot, and if they look true.
  bool is_newer(Data one, Data other) const;

 private:
  bool are_marks_in_doubt(Data copy, Data other) const;
  bool keeps_history(Data data) const;
  std::tuple<uint64_t, bool, bool> rank_by_offset(Data data) const;
  std::tuple<bool, bool, bool, bool, bool, uint64_t> rank_without_marks(Data data) const;
  std::tuple<bool, uint32_t, bool, bool, bool, uint64_t, bool> rank_by_mark(Data data) const;

  const cluster::Shard& shard_;
  bool is_demoted_;
  bool has_copy_;
};

}  // namespace quorate::failover
