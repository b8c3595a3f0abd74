// QuorumPools: one worker's coordinators (proxy/quorum), one for each quorum pool.
//
// A coordinator's output holds views that its next event invalidates. So every event goes through
// coordinator_of(), which first has the pending output carried out.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/quorum/coordinator.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/publications.h"

namespace quorate::redis {

/// Returns the number under which a coordinator knows an operation or a forwarded command.
inline uint64_t number_of(base::SlabId id) { return uint64_t{id.generation} << 32 | id.place; }
/// Returns the id that number_of() made `number` from.
inline base::SlabId slab_id(uint64_t number) {
  return {static_cast<uint32_t>(number), static_cast<uint32_t>(number >> 32)};
}

struct QuorumPool {
  QuorumPool(Core& relay, cluster::PoolId pool_id, const quorum::Options& options)
      : id(pool_id), coordinator(options), publications(relay, pool_id) {}

  const cluster::PoolId id;
  quorum::Coordinator coordinator;
  Publications publications;
  std::shared_ptr<const cluster::ReplicaTable> table;
  /// Maps the cluster's number of each backend to this process's number.
  std::map<cluster::BackendSerial, cluster::BackendId> backends;
  /// The sessions that have ended, each with the time from which its replies count as lost.
  std::vector<std::pair<base::Instant, cluster::SessionId>> ended_sessions;
  bool is_pending = false;  ///< the pool may have output to carry out or requests to send
};

class QuorumPools {
 public:
  /// Carries out and clears the output of the pool's coordinator.
  using CarryOut = std::function<void(QuorumPool&)>;

  QuorumPools(Core& relay, CarryOut carry_out) : relay_(relay), carry_out_(std::move(carry_out)) {}

  /// Creates or updates the coordinators for the relay's current plan.
  void adopt();
  /// Frees the coordinator of a pool that is gone.
  void forget(cluster::PoolId id) { pools_[id].reset(); }
  /// Ends the forwards to sessions that have ended. A frozen proxy keeps its connections, so its
  /// forwards would otherwise hold their keys until the request timeout.
  void give_up_ended_sessions(QuorumPool& pool);
  /// Returns the time for a coordinator's event. `wall` is the cluster's time, by which keys
  /// expire.
  quorum::Now now() const;

  /// Returns nullptr if the pool is not a quorum pool, or its slots are not known yet.
  QuorumPool* find(cluster::PoolId id) const {
    return id < pools_.size() ? pools_[id].get() : nullptr;
  }
  /// Returns the error reply for a quorum pool that find() does not find.
  std::string absence_error(cluster::PoolId id) const;
  /// Returns `error`, with a likely cause if the plan knows one. The result may lie in `buffer`.
  std::string_view explain(cluster::PoolId id, std::string_view error, std::string& buffer) const;
  /// REQUIRES: find() finds the pool.
  QuorumPool& operator[](cluster::PoolId id) const { return *pools_[id]; }
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& pool : pools_) {
      if (pool != nullptr) visit(*pool);
    }
  }
  /// Returns true if the pool's coordinator takes no more operations now.
  bool is_full(cluster::PoolId id) const {
    const QuorumPool* pool = find(id);
    return pool != nullptr && !pool->coordinator.has_room();
  }
  /// Returns the link to a replica, or nullptr if that link takes no request now.
  link::Link* link_to(const QuorumPool& pool, cluster::BackendSerial backend);

  /// Returns the pool's coordinator, ready for one event.
  quorum::Coordinator& coordinator_of(QuorumPool& pool) {
    carry_out(pool);
    mark_pending(pool);
    return pool.coordinator;
  }
  /// Has the coordinator's pending output carried out now.
  void carry_out(QuorumPool& pool) {
    if (!pool.coordinator.output().empty()) carry_out_(pool);
  }
  /// Marks the pool as having work for QuorumDriver::pump().
  void mark_pending(QuorumPool& pool) { pool.is_pending = is_any_pending_ = true; }
  bool is_any_pending() const { return is_any_pending_; }
  void reset_any_pending() { is_any_pending_ = false; }

  /// Returns the meaning of one reply in the handshake with a replica. Refuses a server that is
  /// not the process that the cluster admitted.
  link::GreetingVerdict judge_greeting(const relay::BackendPlan& backend, const link::Link& link,
                                       std::string_view reply);
  /// Notes that the next plan lacks this session because its process has ended it.
  void note_leaver(cluster::SessionId session) { leaver_ = session; }
  // See the methods of Coordinator with these names. They apply to all pools.
  void set_drain_stage(quorum::DrainStage drain_stage);
  bool is_quiescent(quorum::OwnerWork work) const;

 private:
  Core& relay_;
  const CarryOut carry_out_;
  std::vector<std::unique_ptr<QuorumPool>> pools_;  // by PoolId
  bool is_any_pending_ = false;
  cluster::SessionId leaver_{};
  quorum::DrainStage drain_stage_ = quorum::DrainStage::kServing;
};

}  // namespace quorate::redis
