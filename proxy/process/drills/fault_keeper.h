// FaultKeeper: runs drill::ActiveFaults on the control loop. It ends faults by a timer, logs each
// beginning and end, and tells the parts that imitate or record the faults.
//
// After a start no fault begins until the proxy has caught up with its cluster once. Until then the
// maps come from the disk or from the replayed log.
#pragma once

#include <uv.h>

#include <functional>
#include <vector>

#include "proxy/drill/faults/active_faults.h"
#include "proxy/process/topology.h"
#include "proxy/relay/process_facts.h"

namespace quorate::process {

class FaultKeeper {
 public:
  using Listener = std::function<void(const drill::FaultEvent&)>;

  /// The arguments must outlive this object. The loop need not be initialized yet.
  FaultKeeper(uv_loop_t* loop, const config::Settings& settings, const Topology& topology,
              const relay::ProcessFacts& facts)
      : loop_(loop), settings_(settings), topology_(topology), facts_(facts) {}
  FaultKeeper(const FaultKeeper&) = delete;
  FaultKeeper& operator=(const FaultKeeper&) = delete;

  /// `listener` is called after each beginning and end, when active() has the new state. The call
  /// comes from a timer, never from within a method of this class.
  void subscribe(Listener listener) { listeners_.push_back(std::move(listener)); }

  /// Reads the leases of the topology's map. Called after each map and each tick.
  void update(const member::Membership& membership);
  /// Ends the faults of a drill at this proxy. It needs no quorum.
  void stop(uint64_t drill);
  /// The loop must keep running until the timer is closed.
  void close();

  const drill::ActiveFaults& active() const { return active_; }
  /// Returns this proxy as faults name it. A proxy without [cluster] is named "-".
  drill::ProxyName self() const;
  /// Returns the cluster's time in ms since 1970, or the wall clock if there is no cluster.
  int64_t cluster_ms() const;

 private:
  void set_timer();
  void on_timer();

  uv_loop_t* loop_;
  const config::Settings& settings_;
  const Topology& topology_;
  const relay::ProcessFacts& facts_;
  drill::ActiveFaults active_;
  std::vector<drill::FaultEvent> untold_;
  std::vector<Listener> listeners_;
  uv_timer_t timer_{};  ///< initialized at its first use
  bool has_caught_up_ = false;
  bool is_closed_ = false;
};

}  // namespace quorate::process
