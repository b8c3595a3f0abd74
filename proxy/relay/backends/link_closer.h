// LinkCloser: closes links, and decides the outcome of each request that is left without a reply.
//
//   not yet given to the socket   certainly not executed: queued for the next connection, or failed
//   a read that was sent          retried once, or failed
//   a write that was sent         unknown: the client gets -INDETERMINATE, and nothing is retried
//   a suspect request             never retried: see shards/suspect_requests.h
//   a command that blocks         in place of an error, its client is closed
//
// In a shard, the requests that may be retried are held for its primary, whoever that will be.
// They are also held if a migration may have given their keys another owner.
// Under consistency "all", shards/settlement.h takes the sent commands over first.
//
// tests/conversation/relay/loss.txt shows each case. In a quorum pool, a lost request is one
// replica's missing vote, and proxy/quorum/coordinator.h decides the client's outcome.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "consensus/base/byte_chain.h"
#include "consensus/base/random.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/held_requests.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/joins.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/shards/suspect_requests.h"
#include "proxy/relay/shared/process_facts.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct LinkCloserDependencies {
  ProcessFacts& facts_;
  base::ChunkPool& chunks_;
  base::Random& random_;
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Output& output_;
  SyncMarkers& sync_markers_;
  Requests& requests_;
  Joins& joins_;
  Links& links_;
  HeldRequests& held_;
  Primaries& primaries_;
};

class LinkCloser : LinkCloserDependencies {
 public:
  explicit LinkCloser(const LinkCloserDependencies& dependencies)
      : LinkCloserDependencies(dependencies) {}

  /// Closes the link and ends or retries its requests. Does nothing if the link is closed.
  void drop(link::Link& link, LinkLoss loss);
  /// Drops a link that the proxy no longer wants. This is not counted as a failure of the backend.
  void give_up(link::Link& link) { drop(link, LinkLoss::kUnwanted); }
  /// Closes the links that hold no state and no request, because they may be as dead as another
  /// connection to the backend. Heartbeats (proxy/redis/links/) tests the others.
  void close_idle_links(link::Backend& backend, bool is_silent);
  /// Ends a request without a reply: sends its client an error, or calls its receiver.
  void end_request(link::Backend& backend, const link::Pending& pending, RequestEnd end);
  /// Tells the other workers when this one has last heard the server. Returns the latest such time.
  base::Instant share_heard(link::Backend& backend);
  OldestTurn oldest_turn_of(const link::Link& link, LinkLoss loss);
  /// Returns true if the link's request at `index` is a client's, and is suspect. `turn` is that of
  /// the link.
  bool is_suspect(const link::Link& link, uint32_t index, const OldestTurn& turn);
  /// Like end_request(), but closes no client in a pool that has other servers for the request.
  /// After a closed connection, many client libraries would send it again.
  void end_suspect(link::Backend& backend, const link::Pending& pending, RequestEnd end);
  /// Handles a reply that has begun and will not end. Its beginning is taken back from the slot; if
  /// the client has already been sent a part, the client is closed.
  void cancel_partial_reply(link::Link& link);
  /// Fails the reads that wait for a side link, or holds them if a server may take them. Resumes
  /// the sessions that wait for a side link.
  void refuse_waiters(link::Backend& backend);

 private:
  /// A connection that is lost at a lower age causes a backoff, unless it was useful.
  static constexpr base::Duration kYoungLink = std::chrono::seconds(1);
  /// A link that has been silent for less than this is in use.
  static constexpr base::Duration kIdleLink = std::chrono::seconds(1);
  static constexpr base::Duration kTimeForProbe = std::chrono::milliseconds(100);

  static void count_end(link::Backend& backend, const link::Pending& pending, RequestEnd end);
  /// Counts and reports the loss, and starts a backoff. `served` means that the link was ready.
  void record(link::Link& link, LinkLoss loss, bool served);
  /// Keeps the workers of an observer from all dialing a shard's server that has closed their last
  /// link. One probe tells them whether it is dead, and their commands wait meanwhile.
  void let_probe_go_first(link::Backend& backend, link::Link& link);
  /// Ends the link's requests, or moves them to `again` and `bytes` for a retry.
  void end_requests(link::Link& link, LinkLoss loss, bool may_retry,
                    std::vector<link::Pending>& again, base::ByteChain& bytes);
  /// Returns the main link that takes the requests of a side link that could not connect, or
  /// nullptr. So a server at its limit of connections still answers a large read.
  link::Link* fallback_for(const link::Link& link, LinkLoss loss);
  /// Queues the requests from end_requests() on an open link.
  void requeue(link::Link& link, const std::vector<link::Pending>& again, base::ByteChain& bytes);
  void lose_lent(Session& session, link::Link& lent);
  /// Returns true if the requests of a shard's server wait for the shard's primary.
  bool waits_for_primary(const link::Backend& backend);

  uint32_t loss_number_ = 0;
  std::string scratch_;
};

}  // namespace quorate::relay
