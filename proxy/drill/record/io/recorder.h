// Recorder: watches a drill in this proxy. It samples what the real clients see, and takes the
// events of this proxy's timeline and the workers' evidence from canary keys. The observations stay
// until the next drill begins.
//
// The workers time their commands only while the recorder asks them, which ends with the drill.
// Runs on the control loop.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proxy/common/timer.h"
#include "proxy/control/faults/io/fault_tracker.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/plan/running_drill.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/drill/record/observations.h"
#include "proxy/relay/shared/recorded_traffic.h"

namespace quorate::drill {

class Recorder {
 public:
  /// The arguments must outlive this object. `faults` has this proxy's name and the time.
  Recorder(uv_loop_t* loop, const control::Topology& topology, const control::Timeline& timeline,
           const control::FaultTracker& faults, control::WorkerQueries& queries);
  Recorder(const Recorder&) = delete;
  Recorder& operator=(const Recorder&) = delete;

  /// REQUIRES: the workers run.
  void update(const std::optional<control::RunningDrill>& running);
  /// Returns the number of the running or last drill, or 0.
  uint64_t drill() const { return observations_.drill; }
  /// Calls `answer`, now or later, with all that was seen until this call.
  void get_observations(bool is_brief, std::function<void(Observations)> answer);
  /// The loop must keep running until the timer is closed.
  void close();

 private:
  void set_timer();
  void sample(std::function<void()> then);
  void take(relay::RecordedPools pools);
  /// Adds a kNamedEvent for each server with evidence, once for each fault.
  void take_evidence(const std::vector<relay::WorkerReport>& reports);
  /// Adds the events from `events_from_ms_` until before `until_ms`.
  void add_events(Observations& observations, int64_t until_ms) const;

  const control::Topology& topology_;
  const control::Timeline& timeline_;
  const control::FaultTracker& faults_;
  control::WorkerQueries& queries_;
  common::Timer timer_;
  Observations observations_;
  relay::RecordedPools counted_;  ///< the workers' sums at the last sample
  /// Each pool's last failover before the drill. Its loss may be counted during the drill.
  std::map<std::string, uint64_t> earlier_failovers_;
  std::optional<base::Instant> fault_began_;  ///< of the drill's latest fault that changes answers
  std::set<cluster::BackendSerial> named_;    ///< since then
  int64_t sampled_ms_ = 0;
  int64_t events_from_ms_ = 0;  ///< earlier events are in `observations_`
  bool is_running_ = false;
};

}  // namespace quorate::drill
