// FigureKeeper: reads the workers' counters and samples once a second, for control::Recent and
// control::Top. Runs on the control loop.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "proxy/control/figures/recent.h"
#include "proxy/control/figures/top.h"
#include "proxy/process/topology.h"
#include "proxy/process/worker_queries.h"

namespace quorate::process {

class FigureKeeper {
 public:
  using Listener = std::function<void(const std::vector<control::WorkerReport>&)>;

  /// Both arguments must outlive the keeper.
  FigureKeeper(const Topology& topology, WorkerQueries& queries)
      : topology_(topology), queries_(queries) {}

  void on_tick(base::Instant now);
  /// Passes each second's reports to `listener`, too. They say nothing about single clients.
  void subscribe(Listener listener) { listeners_.push_back(std::move(listener)); }
  /// Drops the figures of a pool that is no longer served.
  void forget(const relay::PoolPlan& pool) {
    recent_.forget(pool.name);
    top_.forget(pool.id);
  }

  const control::Recent& recent() const { return recent_; }
  const control::Top& top() const { return top_; }

 private:
  const Topology& topology_;
  WorkerQueries& queries_;
  control::Recent recent_;
  control::Top top_;
  std::vector<Listener> listeners_;
  base::Instant next_{};
  bool is_asking_ = false;
};

}  // namespace quorate::process
