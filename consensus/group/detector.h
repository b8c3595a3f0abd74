// Detector: one voter's health checks. The Detector schedules probes and counts each backend's
// consecutive replies and failures. The EjectionVote, on the leader, draws the conclusions.
//
// A probe fails if it times out, unless the prober reports it as undecided (the backend may be busy
// or restarting). An undecided probe counts neither way. Failures of client traffic do not count
// either, but trigger an immediate probe, at up to four times the normal rate. The class is pure.
//
// In a large cluster, a backend is probed less often while its results agree with its state in the
// map (steady_interval()). The first other result brings the normal interval back, so the evidence
// for a decision is as fresh as in a small cluster.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/group/connectivity.h"
#include "consensus/group/messages.h"
#include "consensus/group/output.h"

namespace quorate::group {

class Detector {
 public:
  explicit Detector(uint64_t seed) : random_(seed) {}

  /// Returns the time between the probes of a backend that waits for no decision.
  static Duration steady_interval(const cluster::DetectionSpec& spec, size_t backends);

  /// Takes the backends and their specs from `map`. Keeps the results of the remaining backends.
  void follow(const cluster::ClusterMap& map, Instant now);
  /// Stops all probing.
  void rest();
  /// Makes summaries() report one failure for each `multiplier` failed probes (local_health.h).
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }

  void on_result(const ProbeResult& result, Instant now);
  void on_traffic(BackendSerial backend, Instant now);
  void on_time(Instant now);
  Instant next_deadline() const;

  std::vector<ProbeOrder> take_orders() { return std::exchange(orders_, {}); }
  /// Returns an event for each backend that has become healthy or unhealthy. The caller should then
  /// send a report to the leader. A report has all backends, so with many backends the events come
  /// in batches.
  std::vector<Event> take_news(Instant now);

  /// Returns the results for the backends that have been probed at least once.
  std::vector<ProbeSummary> summaries(Instant now) const;
  /// Sets the backends of `state`.
  void describe(LinkState& state) const;
  /// Returns the time in which a majority of a slot's replicas answer, as the mean over the pool's
  /// slots. Returns nullopt until enough probes are answered, or if no majority is reached.
  std::optional<Duration> round_trip_time(const cluster::Pool& pool) const;

 private:
  /// The minimum of the last kSamples to twice kSamples round-trip times. A busy host or server
  /// delays most replies, but only distance delays all of them.
  class WindowedMinimum {
   public:
    void add(Duration sample);
    std::optional<Duration> get() const;

   private:
    static constexpr uint32_t kSamples = 16;

    std::optional<Duration> previous_;
    Duration current_ = Duration::max();
    uint32_t count_ = 0;
  };

  struct Watch {
    cluster::DetectionSpec spec;
    std::string address;
    Instant next{};        ///< the time of the next probe
    Instant ordered{};     ///< the start of the last probe
    uint64_t probe = 0;    ///< the running probe, or 0
    Instant deadline{};    ///< the deadline of the running probe
    uint64_t expired = 0;  ///< the last probe, if it timed out
    bool probed = false;
    bool is_out = false;        ///< ejected or joining, so replies lead to a decision
    bool is_silent = true;      ///< the last probe has had no answer, or none has ended yet
    bool is_unreached = false;  ///< from two failures in a row until `readmit_count` replies
    uint32_t failures = 0;
    uint32_t answers = 0;
    Instant seen{};  ///< the end of the last probe
    std::string run_id;
    std::string failure;
    WindowedMinimum round_trip_time;
  };

  using Queue = std::set<std::pair<Instant, BackendSerial>>;

  void order(BackendSerial serial, Watch& watch, Instant now);
  void finish(BackendSerial serial, Watch& watch, const ProbeResult& result, Instant now);
  void count(Watch& watch, const ProbeResult& result, Instant now);
  void bring_forward(BackendSerial serial, Watch& watch, Instant next);

  base::Random random_;
  std::map<BackendSerial, Watch> watches_;
  std::map<uint64_t, BackendSerial> under_way_;  ///< by Watch::probe
  std::map<uint64_t, BackendSerial> expired_;    ///< by Watch::expired
  uint64_t last_probe_ = 0;
  uint32_t multiplier_ = 1;
  Queue waiting_;    ///< the backends without a running probe, by Watch::next
  Queue deadlines_;  ///< the others, by Watch::deadline
  Instant batch_end_{};
  uint32_t batch_orders_ = 0;
  Instant next_news_{};
  std::vector<ProbeOrder> orders_;
  std::vector<Event> news_;
};

}  // namespace quorate::group
