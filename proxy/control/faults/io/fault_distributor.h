// FaultDistributor: turns the active faults into a FaultTable, and gives the table to all that talk
// to backends or clients: the control loop, the workers, and the threads with blocking connections.
//
// Runs on the control loop. The connections between members are not its concern.
#pragma once

#include <uv.h>

#include "backends/io/fault_injector.h"
#include "proxy/control/faults/io/fault_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

/// Returns the faults of servers, by address or by their zone in `map`, and the fault of `self`.
link::FaultTable fault_table_of(const ActiveFaults& faults, const cluster::ClusterMap& map,
                                const ProxyName& self);

class FaultDistributor final : public Component {
 public:
  /// The arguments must outlive this object. The loop need not be initialized yet.
  FaultDistributor(uv_loop_t* loop, FaultTracker& faults, const Topology& topology,
                   const Workers& workers);

  void on_plan() override { update(); }
  const link::FaultTable& table() const { return injector_.table(); }

 private:
  /// Builds the table again, when a fault begins or ends, and when backends have changed.
  void update();

  const FaultTracker& faults_;
  const Topology& topology_;
  const Workers& workers_;
  io::FaultInjector injector_;
};

}  // namespace quorate::control
