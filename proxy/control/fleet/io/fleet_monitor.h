// FleetMonitor: shares this proxy's traffic with the other proxies, and knows that of the fleet.
//
//   observer ── its report ──► its voter ◄── the sum of a member and its observers ──► each member
//
// So each member has the whole sum and its history. An observer asks its voter while somebody reads
// its admin port, and shows only itself without an answer. Runs on the control loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/common/timer.h"
#include "proxy/control/fleet/fleet_stats.h"
#include "proxy/control/fleet/io/server_poller.h"
#include "proxy/control/fleet/stats_reporter.h"
#include "proxy/control/fleet/stats_table.h"
#include "proxy/control/fleet/traffic_history.h"
#include "proxy/control/fleet/voter_answers.h"
#include "proxy/control/metrics/io/stats_collector.h"

namespace quorate::control {

class FleetMonitor final : public Component {
 public:
  /// The arguments must outlive the monitor.
  FleetMonitor(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
               const relay::ProcessFacts& facts, const Topology& topology,
               const StatsCollector& stats)
      : facts_(facts),
        topology_(topology),
        stats_(stats),
        servers_(loop, buffer, settings, facts),
        answer_timer_(loop) {}

  void set_membership(member::Membership& membership) override { membership_ = &membership; }
  void on_tick(const Tick& tick) override;
  /// Tells the voter that this proxy ends. REQUIRES: the membership is still open.
  void close() override;
  /// Called each second, when the StatsCollector has new numbers.
  void on_second(const std::vector<relay::WorkerReport>& reports);
  void on_message(const member::StatsPeer& from, std::string_view bytes);

  /// Calls `done` when fleet() is recent: at once, or within VoterAnswers::kTimeout.
  void refresh(std::function<void()> done);
  /// Brings this proxy's keys up to date. They are otherwise a few seconds old.
  void refresh_keys();
  const FleetStats& fleet() const { return from_voter_ ? *from_voter_ : sum_; }
  /// Returns how the servers of each pool differ. An observer knows that after refresh().
  const PoolDifferences& differences() const { return differences_; }
  /// Returns what all owners have copied. An observer knows that after refresh().
  CopyProgress copy_progress() const { return copies_.all(); }
  /// An observer knows none.
  std::map<cluster::BackendId, ConnectionUse> connections() const { return servers_.connections(); }
  /// An observer knows none.
  PolledServers servers() const { return servers_.polled(); }
  /// Returns the stats of this proxy alone.
  const FleetStats& own() const { return own_; }
  /// Calls `reader` with the body of a route, as refresh() calls `done`. The body is "" for an
  /// unknown server. REQUIRES: the topic is not kFleet.
  void page(const StatsQuestion& question, VoterAnswers::Reader reader);
  /// Calls `reader` with the answer of an observer's voter, or with "".
  void ask_voter(const StatsQuestion& question, VoterAnswers::Reader reader);

  struct WorkloadUpcalls {
    std::function<void(const member::StatsPeer&, const WorkloadReport&)> on_report;
    std::function<std::string()> encode;
  };
  void set_workload_upcalls(WorkloadUpcalls upcalls) { workload_ = std::move(upcalls); }

  const std::vector<SlowPool>& own_slow_pools() const { return slow_pools_; }
  /// Returns a proxy of fleet() that has a slow pool.
  std::optional<SlowProxy> slow_proxy() const;

 private:
  void read_keys();
  CopyProgress own_copy_progress(const std::vector<relay::WorkerReport>& reports) const;
  /// Renews `differences_`, at most once a second. An observer keeps those of its voter.
  void renew_differences();
  /// Renews `own_` and `sum_`, and returns the part of this proxy and its observers.
  FleetStats add_up();
  std::optional<uint64_t> link_to_voter() const;
  void on_observer_message(const member::StatsPeer& from, StatsMessage message);
  void on_voter_message(StatsMessage message);
  std::string answer_to(const StatsQuestion& question, bool with_keys);
  std::string answer_to(const StatsQuestion& question, const member::StatsPeer& asker);

  const relay::ProcessFacts& facts_;
  const Topology& topology_;
  const StatsCollector& stats_;
  member::Membership* membership_ = nullptr;  ///< nullptr again after close()
  WorkloadUpcalls workload_;

  Traffic keys_;
  uint32_t age_of_keys_ = 0;  ///< in seconds
  FleetStats own_;
  std::vector<SlowPool> slow_pools_;
  StatsTable table_;
  FleetStats sum_;
  std::shared_ptr<const cluster::ClusterMap> named_map_;  // the source of `sum_.missing`
  TrafficHistory history_;
  ServerPoller servers_;
  PoolDifferences differences_;
  CopyProgressTable copies_;
  bool is_comparison_due_ = false;
  /// The encoded answers of this second, by question and by the asker's credential.
  std::map<std::pair<StatsQuestion, std::string>, std::string> given_answers_;
  size_t answered_bytes_ = 0;  ///< in this second

  // Only of an observer.
  StatsReporter reporter_;
  VoterAnswers answers_;
  common::Timer answer_timer_;  ///< the ticks of an idle observer are too rare for its readers
  std::optional<FleetStats> from_voter_;
  base::Instant voter_heard_{};
};

}  // namespace quorate::control
