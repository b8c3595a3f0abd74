// Pools: one worker's copy of the serving plan, and its counters for each pool.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "backends/link/counters.h"
#include "backends/wire/resp_request.h"
#include "proxy/relay/sampler.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/workload/workload.h"
#include "proxy/session/session.h"

namespace quorate::relay {

/// A pool as one worker serves it.
struct PoolRuntime {
  std::shared_ptr<const PoolPlan> plan;
  wire::RequestLimits request_limits;  ///< Redis: the limits for framing, from the plan
  Sampler sampler;
  link::PoolCounters counters;
  /// No command of this worker that is still open is older than this Rollout::epoch.
  uint64_t adopted_epoch = 0;
  bool is_gone = false;  ///< the next plan with this id has another pool
  Workload workload;     ///< the control thread takes its counts each second
};

class Pools {
 public:
  /// The counters of all pools, added up.
  struct Totals {
    uint64_t commands = 0;
    uint64_t bytes_in = 0;
    uint64_t bytes_out = 0;

    void add(const link::PoolCounters& counters) {
      commands += counters.commands;
      bytes_in += counters.bytes_in;
      bytes_out += counters.bytes_out;
    }
  };

  const ServingPlan& plan() const { return *plan_; }
  const std::shared_ptr<const ServingPlan>& shared_plan() const { return plan_; }
  /// REQUIRES: a plan has had this pool. A pool that was removed keeps its last PoolPlan.
  PoolRuntime& operator[](cluster::PoolId id) const { return *runtimes_[id]; }
  /// Returns the pool that has the key, by the prefix rules of the session's pool.
  PoolRuntime& of_key(const session::Session& session, std::string_view key) const {
    PoolRuntime& own = *runtimes_[session.listener_pool];
    const PrefixPlan* rule = cluster::rule_for(own.plan->prefixes, key);
    return rule != nullptr ? *runtimes_[rule->target_pool] : own;
  }

  /// Returns the previous plan, or nullptr. Each pool keeps its old PoolPlan until update().
  std::shared_ptr<const ServingPlan> adopt(std::shared_ptr<const ServingPlan> plan) {
    runtimes_.resize(std::max(runtimes_.size(), plan->pools.size()));
    return std::exchange(plan_, std::move(plan));
  }
  /// Returns the pool's previous PoolPlan, or nullptr if the pool is new. Switches the pool to the
  /// adopted plan.
  std::shared_ptr<const PoolPlan> update(cluster::PoolId id) {
    if (runtimes_[id] == nullptr) runtimes_[id] = std::make_unique<PoolRuntime>();
    runtimes_[id]->request_limits.bulk = static_cast<int64_t>(plan_->pools[id]->limits.max_value);
    auto before = std::exchange(runtimes_[id]->plan, plan_->pools[id]);
    return std::exchange(runtimes_[id]->is_gone, false) ? nullptr : before;
  }
  /// Prepares the id for another pool. REQUIRES: no session uses the pool.
  void forget(cluster::PoolId id) {
    PoolRuntime& runtime = *runtimes_[id];
    gone_.add(std::exchange(runtime.counters, {}));
    runtime.workload.clear_rows();
    auto rest = std::make_shared<PoolPlan>(*runtime.plan);
    rest->replica_table = nullptr;
    rest->users = nullptr;
    runtime.plan = std::move(rest);
    runtime.is_gone = true;
  }

  /// Lets the pool serve the session's current command. See proxy/redis/filters/prefix_router.h.
  void switch_pool(session::Session& session, cluster::PoolId id) const {
    const PoolPlan& plan = *runtimes_[id]->plan;
    session.pool = id;
    session.consistency = plan.consistency;
    session.reads_replicas = plan.reads_from_replicas;
    session.restrict_commands();
  }
  void restore_pool(session::Session& session) const {
    if (session.uses_other_pool()) switch_pool(session, session.listener_pool);
  }

  template <class Visit>
  void for_each(Visit&& visit) {
    for (const auto& runtime : runtimes_) {
      if (runtime != nullptr) visit(*runtime);
    }
  }
  bool any_has_idle_timeout() const {
    return std::ranges::any_of(runtimes_, [](const auto& runtime) {
      return runtime != nullptr &&
             runtime->plan->limits.client_idle_timeout > base::Duration::zero();
    });
  }
  Totals totals() const {
    Totals sum = gone_;
    for (const auto& runtime : runtimes_) {
      if (runtime != nullptr) sum.add(runtime->counters);
    }
    return sum;
  }

 private:
  std::shared_ptr<const ServingPlan> plan_;
  std::vector<std::unique_ptr<PoolRuntime>> runtimes_;  // by PoolId
  Totals gone_;                                         // of the pools that were forgotten
};

}  // namespace quorate::relay
