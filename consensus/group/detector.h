// Detector: one voter's health checks. The Detector schedules probes and counts each backend's
// consecutive replies and failures. The EjectionVote, on the leader, draws the conclusions.
//
// A probe fails if it times out, unless the prober reports it as undecided (the backend may be busy
// or restarting). An undecided probe counts neither way. Failures of client traffic do not count
// either, but trigger an immediate probe, at up to four times the normal rate. The class is pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/group/group.h"
#include "consensus/group/messages.h"
#include "consensus/group/output.h"

namespace quorate::group {

class Detector {
 public:
  explicit Detector(uint64_t seed) : random_(seed) {}

  /// Takes the backends and their specs from `map`. Keeps the results of the remaining backends.
  void follow(const cluster::ClusterMap& map, Instant now);
  /// Stops all probing.
  void rest();
  /// Makes summaries() report one failure for each `multiplier` failed probes (local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }

  void on_result(const ProbeResult& result, Instant now);
  void on_traffic(BackendSerial backend, Instant now);
  void on_time(Instant now);
  Instant next_deadline() const { return next_; }

  std::vector<ProbeOrder> take_orders() { return std::exchange(orders_, {}); }
  /// Returns an event for each backend that has become healthy or unhealthy. The caller should then
  /// send a report to the leader.
  std::vector<Event> take_news() { return std::exchange(news_, {}); }

  /// Returns the results for the backends that have been probed at least once.
  std::vector<ProbeSummary> summaries(Instant now) const;
  std::vector<BackendStatus> status() const;
  /// Sets the backends of `state`.
  void describe(LinkState& state) const;

 private:
  struct Watch {
    cluster::DetectionSpec spec;
    std::string address;
    Instant next{};        ///< the time of the next probe
    Instant ordered{};     ///< the start of the last probe
    uint64_t probe = 0;    ///< the running probe, or 0
    Instant deadline{};    ///< the deadline of the running probe
    uint64_t expired = 0;  ///< the last probe, if it timed out
    bool probed = false;
    bool is_silent = true;      ///< the last probe has had no answer, or none has ended yet
    bool is_unreached = false;  ///< from two failures in a row until `readmit_count` replies
    uint32_t failures = 0;
    uint32_t answers = 0;
    Instant seen{};  ///< the end of the last probe
    Duration latency{};
    std::string run_id;
    std::string failure;
  };

  void order(BackendSerial serial, Watch& watch, Instant now);
  void finish(Watch& watch, const ProbeResult& result, Instant now);

  base::Random random_;
  std::map<BackendSerial, Watch> watches_;
  std::map<uint64_t, BackendSerial> under_way_;
  uint64_t last_probe_ = 0;
  uint32_t multiplier_ = 1;
  Instant next_ = base::kNever;  ///< nothing is due before this time
  std::vector<ProbeOrder> orders_;
  std::vector<Event> news_;
};

}  // namespace quorate::group
