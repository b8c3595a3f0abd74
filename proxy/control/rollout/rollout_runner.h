// RolloutRunner: takes each rollout from kAdopting to kComplete, and decides when the servers are
// fenced on the way (docs/internals/rollout.md). Later it refreshes the fences, because a server
// can lose its own. Two runners at once do no harm. Pure; called by io/rollout_driver.h and by the
// simulation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::control {

/// For each server that was tried: why it may still serve an older proxy, or nullopt.
using FenceResults = std::map<cluster::BackendSerial, std::optional<std::string>>;

/// Returns why an older proxy could still use the pool, or nullopt.
std::optional<std::string> fencing_problem(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool, const FenceResults& results);

/// Makes servers refuse the proxies that lack a fence. A server's fence only rises.
struct FenceTask {
  struct Server {
    cluster::BackendSerial serial{};
    bool is_replica = false;  ///< of a Redis shard: it gets the fence from its primary
  };
  cluster::PoolSerial pool{};
  uint64_t fence = 0;
  std::vector<Server> servers{};  ///< the replicas come last
};

class RolloutRunner {
 public:
  struct Input {
    const cluster::ClusterMap& map;
    bool leads = false;
    bool is_observer = false;
    std::string leader;  ///< its name, or empty
    /// Returns true if this proxy serves the pool, and its plan has the pool's present rollout.
    std::function<bool(const cluster::Pool&)> is_served;
    base::Instant now{};
  };
  struct Output {
    /// The caller may drop any of them: a later step decides again.
    std::vector<cluster::AdvanceRollout> proposals{};
    std::optional<FenceTask> task{};  ///< on_results() must follow before the next step
  };

  /// Returns what is due. The caller calls it every 100 ms.
  Output step(const Input& input);
  /// `ended` is when the task has left its last server.
  void on_results(cluster::PoolSerial pool, FenceResults results, base::Instant ended);

 private:
  /// The last attempt to fence a pool's servers.
  struct Attempt {
    uint64_t fencing_epoch = 0;
    base::Instant ended = base::kNever;
    FenceResults results{};
    std::pair<uint64_t, uint64_t> state{};  ///< the rollout's epoch and fencing epoch, as last seen
    base::Instant not_before{};
  };

  /// Proposes what follows from the attempt. Returns the time for the next attempt.
  base::Instant advance(const Input& input, const cluster::Pool& pool, const Attempt& attempt,
                        Output& output);
  FenceTask begin_attempt(const cluster::ClusterMap& map, const cluster::Pool& pool);

  std::map<cluster::PoolSerial, Attempt> attempts_;
  base::Instant reported_at_{};  // of the last problem
};

}  // namespace quorate::control
