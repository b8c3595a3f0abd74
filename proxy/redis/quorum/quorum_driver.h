// QuorumDriver: connects one worker's clients and links to the coordinators of the quorum pools
// (proxy/quorum). The coordinators make all decisions about replicas. This class owns the parts
// around them, and hands each item of a coordinator's output to the part that carries it out.
//
//   session ◄─► ClientOperations ◄─► Coordinator ◄─► ReplicaRequests ◄─► one link per replica
//                      ▲                  ▲                 ▲
//                      │                  ▼                 ▼
//             MultiKeyOperations       Forwards        KeyListings
//                 (MGET, DEL)      (other workers)     (SCAN, KEYS)
//
// For a session with CLIENT TRACKING, ClientOperations also calls TrackedCommands.
#pragma once

#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/client_operations.h"
#include "proxy/redis/quorum/forwards.h"
#include "proxy/redis/quorum/key_listings.h"
#include "proxy/redis/quorum/multi_key_operations.h"
#include "proxy/redis/quorum/quorum_pools.h"
#include "proxy/redis/quorum/replica_requests.h"

namespace quorate::redis {

class QuorumDriver final : public Receiver {
 public:
  QuorumDriver(Core& relay, ScriptGate& gate, KeyWaiters& key_waiters,
               InvalidationQueue& invalidations, TrackedKeys& tracked_keys,
               ClientOperations::OnTried on_tried, ClientOperations::OnChecked on_checked);

  QuorumPools& pools() { return pools_; }
  ClientOperations& operations() { return operations_; }
  MultiKeyOperations& multi_key() { return multi_key_; }
  KeyListings& listings() { return listings_; }
  ReplicaTracking& tracking() { return tracking_; }
  Forwards& forwards() { return forwards_; }

  /// Returns true if pump() has work to do.
  bool has_output() const { return pools_.is_any_pending(); }
  /// Carries out the coordinators' output. The worker calls this at the end of a turn of the loop,
  /// so that the turn's requests to one replica form one batch.
  void pump();

  void on_plan() override;
  bool needs(uint32_t pool) override;
  void on_rollout_missed(uint32_t pool) override;
  bool has_old_policies() override { return forwards_.has_old_policies(); }
  void on_time() override;

 private:
  void carry_out(QuorumPool& pool);

  Core& relay_;
  QuorumPools pools_;
  ReplicaRequests requests_;
  ReplicaTracking tracking_;
  TrackedCommands tracked_;
  ClientOperations operations_;
  MultiKeyOperations multi_key_{relay_, pools_, operations_};
  KeyListings listings_{relay_, pools_, requests_, operations_};
  Forwards forwards_{relay_, pools_};
};

}  // namespace quorate::redis
