// KeyListings: the running SCAN, KEYS, FLUSHDB and similar commands in quorum pools. A
// quorum::Listing decides which replicas to ask and merges their keys; this class sends its
// requests and delivers its reply. limits::kListings bounds the number of listings.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "proxy/quorum/reads/listing.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/client_operations.h"
#include "proxy/redis/quorum/replica_requests.h"

namespace quorate::redis {

class KeyListings {
 public:
  KeyListings(Core& relay, QuorumPools& pools, ReplicaRequests& requests,
              ClientOperations& operations)
      : relay_(relay), pools_(pools), requests_(requests), operations_(operations) {}

  /// Returns Wait::kBackend if there is no room. The reply fills the session's next slot.
  DispatchResult begin(Session& session, quorum::Listing::Wanted wanted);
  /// Returns true if `count` more listings may begin. Otherwise queues the session.
  bool has_room(Session& session, size_t count);
  /// Begins a listing of `pool`, whose reply fills a fragment of `join`. REQUIRES: has_room().
  void begin_part(const Session& session, cluster::PoolId pool, quorum::Listing::Wanted wanted,
                  base::SlabId join, uint32_t fragment);
  /// Handles a replica's answer. `answer` is nullptr if the request was lost.
  void on_answer(base::SlabId id, uint32_t tag, const acceptor::Answer* answer);
  /// Begins the reads or deletes of as many unconfirmed keys as there is room for.
  void read_unconfirmed_keys();
  /// Handles the reply to one of these commands.
  void on_type(base::SlabId id, uint32_t tag, std::string_view reply);
  bool has_any_in(cluster::PoolId pool);

 private:
  struct RunningListing {
    RunningListing(base::SlabId listing, cluster::PoolId pool_id,
                   std::unique_ptr<quorum::AbstractListing> list)
        : id(listing), pool(pool_id), keys(std::move(list)) {}
    const base::SlabId id;
    const cluster::PoolId pool;
    const std::unique_ptr<quorum::AbstractListing> keys;
    base::SlabId session{};
    std::optional<base::SlabId> join{};
    uint32_t slot = 0;  ///< with `join`: the fragment
    bool is_silent = false;
    bool resp3 = false;
    bool flushes = false;
    bool has_deleted = false;         ///< a DEL has begun
    base::Reservation reservation{};  ///< for the copies of the reply
  };

  struct UnconfirmedKey {
    base::SlabId listing;
    quorum::Listing::Unconfirmed read;
  };

  RunningListing& open(const Session& session, cluster::PoolId id, quorum::Listing::Wanted wanted);
  /// Queues the listing's next requests, or replies to the client if the listing is done.
  void advance(RunningListing& listing);
  /// Makes the error of a flush tell its outcome, and applies close_on_failure.
  void on_flush_failed(const RunningListing& listing, std::string& error);

  Core& relay_;
  QuorumPools& pools_;
  ReplicaRequests& requests_;
  ClientOperations& operations_;
  base::Slab<RunningListing> listings_;
  std::deque<UnconfirmedKey> unconfirmed_keys_;  // at most one part of a scan for each listing
};

}  // namespace quorate::redis
