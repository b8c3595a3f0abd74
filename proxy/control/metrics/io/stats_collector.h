// StatsCollector: reads the workers' counters and samples once a second, for RecentStats and
// Top. Runs on the control loop.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/metrics/top.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class StatsCollector final : public Component {
 public:
  using Listener = std::function<void(const std::vector<relay::WorkerReport>&)>;

  /// Both arguments must outlive this object.
  StatsCollector(const Topology& topology, WorkerQueries& queries)
      : topology_(topology), queries_(queries) {}

  void on_tick(const Tick& tick) override;
  /// Passes each second's reports to `listener`, too. They say nothing about single clients.
  void subscribe(Listener listener) { listeners_.push_back(std::move(listener)); }
  /// Drops the stats of a pool that is no longer served.
  void forget(const relay::PoolPlan& pool) {
    recent_.forget(pool.name);
    top_.forget(pool.id);
  }

  const RecentStats& recent() const { return recent_; }
  const Top& top() const { return top_; }

 private:
  const Topology& topology_;
  WorkerQueries& queries_;
  RecentStats recent_;
  Top top_;
  std::vector<Listener> listeners_;
  base::Instant next_{};
  bool is_asking_ = false;
};

}  // namespace quorate::control
