// Fencing: keeps proxies with an old map away from a server. It needs no answer from them, so a
// proxy that is dead, frozen or cut off delays nothing.
//
//   a worker, on each new connection   names it with the view that it knows; then reads the mark,
//                                      and closes the connection if the mark's fence is higher
//   a worker that learns of a fence    names one more connection with its new view
//   the leader                         raises the fence in the mark; then lists the connections,
//                                      and kills those of the workers that show no such view
//
// A connection that the list lacks reads the mark after the fence was raised. So afterwards every
// worker that can use the server knows the change. A server that denies CLIENT LIST loses the
// connections of all its clients.
//
// The primary is fenced while Shard::is_fencing. A former primary is fenced while
// ManagedServer::fence, and refuses writes meanwhile (managed_servers.h). It loses *all*
// connections with an older view, and is not in sync before that. The network may still hold a
// write for such a connection, which its worker has sent again to the new primary. If an
// unclean election promotes it before that, the same transaction kills all its clients.
#pragma once

#include <map>
#include <optional>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

class Fencing {
 public:
  void step(ShardServers& servers);

 private:
  struct Attempt {
    uint32_t fence = 0;
    LogicalTime marked = 0;  // when the mark was first seen with the fence
    base::Instant marked_at{};
    base::Instant next_list{};
    LogicalTime killed = 0;
    LogicalTime ended = 0;             // from here on, no outdated worker has a connection
    std::optional<uint64_t> offset{};  // the primary's, after `ended`
  };

  void fence_primary(ShardServers& servers);
  void fence_former_primary(ShardServers& servers, const cluster::ManagedServer& one);
  /// Returns nullptr until no outdated worker has a connection. REQUIRES: the mark keeps them out.
  Attempt* end_connections(ShardServers& servers, cluster::BackendSerial backend,
                           const ServerState& seen, uint32_t fence);

  std::map<cluster::BackendSerial, Attempt> attempts_;
};

}  // namespace quorate::failover
