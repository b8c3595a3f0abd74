// RolloutDriver: carries out what RolloutRunner decides. It fences the servers on a thread, and
// gives the proposals to the group. A component of Process.
#pragma once

#include <chrono>
#include <optional>

#include "proxy/control/io/component.h"
#include "proxy/control/io/job.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/rollout/rollout_runner.h"

namespace quorate::control {

class RolloutDriver final : public Component {
 public:
  /// The references must outlive this object.
  RolloutDriver(const config::Settings& settings, const Topology& topology)
      : settings_(settings), topology_(topology) {}

  void on_tick(const Tick& tick) override;
  void close() override { job_.cancel(); }

 private:
  struct Visits {
    cluster::PoolSerial pool{};
    FenceResults results{};
    base::Instant ended{};
  };

  void start(const FenceTask& task);

  const config::Settings& settings_;
  const Topology& topology_;
  RolloutRunner runner_;
  std::optional<Visits> visits_;  // belongs to the job while it runs
  bool is_requesting_ = false;
  Job job_{std::chrono::seconds(10)};
};

}  // namespace quorate::control
