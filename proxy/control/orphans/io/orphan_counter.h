// OrphanCounter: counts the orphaned keys of one pool at a time in the background, and records the
// count in the map. orphan_schedule.h decides when. It deletes nothing.
//
// A component of Process. The servers are listed on the thread of a Job.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/job.h"
#include "proxy/control/orphans/io/orphan_sweep.h"
#include "proxy/control/orphans/orphan_schedule.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

class OrphanCounter final : public Component {
 public:
  /// The references must outlive this object.
  OrphanCounter(const config::Settings& settings, const Topology& topology)
      : settings_(settings), topology_(topology) {}

  void on_map() override;
  void on_tick(const Tick& tick) override;
  void close() override { job_.cancel(); }

 private:
  void begin(const cluster::Pool& pool, const relay::PoolPlan& plan);
  void end(const Tick& tick);

  const config::Settings& settings_;
  const Topology& topology_;
  OrphanSchedule schedule_;
  std::optional<cluster::PoolSerial> counted_;
  std::vector<SweptServer> servers_;   // belongs to the job while it runs
  Job job_{std::chrono::seconds(10)};  // declared last, so that its thread ends first
};

}  // namespace quorate::control
