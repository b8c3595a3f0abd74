// FaultTracker: runs ActiveFaults on the control loop. It ends faults by a timer, logs each
// beginning and end, and tells the parts that inject or record the faults.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "proxy/common/timer.h"
#include "proxy/config/settings.h"
#include "proxy/control/faults/active_faults.h"
#include "proxy/control/io/component.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class FaultTracker final : public Component {
 public:
  using Listener = std::function<void(const FaultEvent&)>;

  /// The arguments must outlive this object. The loop need not be initialized yet.
  FaultTracker(uv_loop_t* loop, const config::Settings& settings, const relay::ProcessFacts& facts)
      : settings_(settings), facts_(facts), timer_(loop) {}

  /// `listener` is called after each beginning and end, when active() has the new state. The call
  /// comes from a timer, never from within a method of this class.
  void subscribe(Listener listener) { listeners_.push_back(std::move(listener)); }

  /// Takes the leases that are in force. Called by DrillAgent.
  void update(const std::map<cluster::LeaseId, cluster::Lease>& leases);
  /// The loop must keep running until the timer is closed.
  void close() override { timer_.close(); }

  const ActiveFaults& active() const { return active_; }
  /// Returns this proxy as faults name it. A proxy without [cluster] is named "-".
  ProxyName self() const;
  /// Returns the cluster's time in ms since 1970, or the wall clock if there is no cluster.
  int64_t cluster_ms() const;

 private:
  void set_timer();
  void on_timer();

  const config::Settings& settings_;
  const relay::ProcessFacts& facts_;
  ActiveFaults active_;
  std::vector<FaultEvent> untold_;
  std::vector<Listener> listeners_;
  common::Timer timer_;
};

}  // namespace quorate::control
