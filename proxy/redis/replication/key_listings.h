// KeyListings: the running SCAN, KEYS and similar commands in replicated pools. A
// replicate::Listing decides which replicas to ask and merges their keys; this class sends its
// requests and delivers its reply. limits::kListings bounds the number of listings.
#pragma once

#include <memory>
#include <utility>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/replication/client_operations.h"
#include "proxy/redis/replication/replica_requests.h"
#include "proxy/replicate/listing.h"

namespace quorate::redis {

class KeyListings {
 public:
  KeyListings(Core& relay, ReplicatedPools& pools, ReplicaRequests& requests,
              ClientOperations& operations)
      : relay_(relay), pools_(pools), requests_(requests), operations_(operations) {}

  /// Returns Wait::kBackend if there is no room. The reply fills the session's next slot.
  Progress begin(Session& session, replicate::Listing::Wanted wanted);
  /// Handles a replica's answer. `answer` is nullptr if the request was lost.
  void on_answer(base::SlabId id, uint32_t tag, const acceptor::Answer* answer);

 private:
  struct RunningListing {
    RunningListing(base::SlabId listing, cluster::PoolId pool_id,
                   std::unique_ptr<replicate::Listing> list)
        : id(listing), pool(pool_id), keys(std::move(list)) {}
    const base::SlabId id;
    const cluster::PoolId pool;
    const std::unique_ptr<replicate::Listing> keys;
    base::SlabId session{};
    uint32_t slot = 0;
    bool is_silent = false;
    bool resp3 = false;
    base::Reservation reservation{};  ///< for the copies of the reply
  };

  /// Queues the listing's next requests, or replies to the client if the listing is done.
  void advance(RunningListing& listing);

  Core& relay_;
  ReplicatedPools& pools_;
  ReplicaRequests& requests_;
  ClientOperations& operations_;
  base::Slab<RunningListing> listings_;
};

}  // namespace quorate::redis
