// RolloutRunner: takes each rollout from kAdopting to kComplete, and fences the servers on the way
// (docs/internals/rollout.md). Later it renews the fences, because a server can lose its own. Two
// runners at once do no harm. A component of Process.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "proxy/control/io/component.h"
#include "proxy/control/io/job.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/rollout/fencing.h"

namespace quorate::control {

class RolloutRunner final : public Component {
 public:
  /// The references must outlive this object.
  RolloutRunner(const config::Settings& settings, const Topology& topology)
      : settings_(settings), topology_(topology) {}

  void on_tick(const Tick& tick) override;
  void close() override { job_.cancel(); }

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
  base::Instant advance(const Tick& tick, const cluster::Pool& pool, const Attempt& attempt);
  void begin_attempt(const cluster::Pool& pool);
  void request(const Tick& tick, cluster::AdvanceRollout change);

  const config::Settings& settings_;
  const Topology& topology_;
  std::map<cluster::PoolSerial, Attempt> attempts_;  // the job writes them while it runs
  bool is_requesting_ = false;
  base::Instant reported_at_{};  // of the last problem
  Job job_{std::chrono::seconds(10)};
};

}  // namespace quorate::control
