// AdminPages: collects the state of the process for the admin port's GET requests. Changes nothing.
// The formats are in pages.h and control/metrics/metrics.h.
//
// Runs on the control loop. Called by the admin API.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/admin/access_control.h"
#include "proxy/control/discovery/io/discoverer.h"
#include "proxy/control/faults/io/fault_distributor.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/metrics/io/stats_collector.h"
#include "proxy/control/plan/epoch_table.h"
#include "proxy/control/plan/shares.h"
#include "proxy/control/quorum/io/quorum_controller.h"
#include "proxy/control/shards/progress_table.h"
#include "proxy/drill/api/io/drill_agent.h"
#include "proxy/member/clock_sync.h"
#include "proxy/process/listeners.h"
#include "proxy/process/status/pages.h"

namespace quorate::process {

struct Readiness {
  bool ready = false;
  std::vector<std::string> lines;  ///< "[+]pool cache: 3 of 3 backends answer"
};

class AdminPages final : public control::Component {
 public:
  /// The parts of the process that the pages show. All must outlive the pages.
  struct Sources {
    const control::Phase& phase;
    const config::Settings& settings;
    const relay::ProcessFacts& facts;
    const control::Topology& topology;
    const control::FaultDistributor& injections;
    const control::Health& health;
    const control::Discoverer& discoverer;
    const control::ReplicaAdmission& admission;
    const control::CopyAlarms& copy_alarms;
    control::IncidentTracker& incident_tracker;
    const control::ProgressTable& progress;
    const admin::AccessControl& access;
    const drill::DrillAgent& drills;
    const control::StatsCollector& stats;
    control::FleetMonitor& fleet;
    control::WorkloadMonitor& workload;
    const Listeners& listeners;
    const std::optional<member::ClockSync>& clock_sync;  ///< only in a cluster
  };

  /// `on_change` is called before readiness() gives a new answer.
  AdminPages(const Sources& sources, control::WorkerQueries& queries,
             std::function<void()> on_change)
      : from_(sources), queries_(queries), on_change_(std::move(on_change)) {}

  void set_membership(member::Membership& membership) override { membership_ = &membership; }
  void on_map() override;
  void on_plan() override;

  Readiness readiness();
  /// Only a starting proxy waits for its pools and for the first check of each server. A later pool
  /// or server reaches all proxies at once, and would make the whole fleet unready.
  Readiness check_readiness(bool is_starting);
  /// An upgrade passes this on, because the new process is no starting proxy.
  bool has_been_ready() const { return has_been_ready_; }
  void set_has_been_ready() { has_been_ready_ = true; }
  /// True from SIGTERM on. The proxy is then unready, although it serves during shutdown_delay.
  bool is_shutting_down() const {
    return is_shutting_down_ || from_.phase != control::Phase::kServing;
  }
  void set_shutting_down() { is_shutting_down_ = true; }

  using Answer = std::function<void(std::string page)>;
  void metrics(bool is_full, Answer answer);
  void status(bool shows_client_data, Answer answer);
  void members(Answer answer);
  std::string ring() const;
  void history(Answer answer);
  void encoded_workload(Answer answer);
  void top(bool with_keys, bool is_local, Answer answer);
  /// Answers "" if the pool has no backend with this name or address.
  void server(const std::string& pool, const std::string& backend, Answer answer);
  /// These two return nullopt if the pool is unknown.
  std::optional<std::string> where(std::string_view pool, std::string_view key) const;
  std::optional<std::string> shares(std::string_view pool);
  std::string timeline(uint64_t since_ms) const;
  /// Returns nullopt if the pool is unknown. An empty `pool` means all pools.
  std::optional<std::string> agreed_pools(std::string_view pool) const;
  /// Takes `pool` in the same way.
  std::optional<std::string> slowlog(std::string_view pool, size_t count,
                                     bool with_client_data) const;
  std::string configuration() const;
  std::string encoded_map() const;
  std::string limits() const;

 private:
  using Rebalances = std::map<cluster::PoolSerial, cluster::RebalanceStatus>;

  void gather_status(bool shows_client_data, Answer answer);
  bool check_pool(const relay::PoolPlan& pool, const Rebalances& all_rebalances, bool is_starting,
                  std::vector<std::string>& lines) const;
  const relay::PoolPlan* served_pool(std::string_view name) const;
  Rebalances rebalances();
  std::string incident_metrics();
  bool is_alone() const { return !from_.settings.cluster.grouped(); }
  member::MemberStatus member_status() const { return from_.topology.member_status(*membership_); }

  const Sources from_;
  control::WorkerQueries& queries_;
  const std::function<void()> on_change_;
  member::Membership* membership_ = nullptr;
  bool has_been_ready_ = false;
  std::optional<bool> last_answer_;  ///< of readiness()
  bool is_shutting_down_ = false;
  std::map<cluster::PoolId, ListenTexts> listen_addresses_;
  cluster::Reconfiguration reconfiguration_;
  control::Shares shares_;
  control::EpochTable epochs_;
};

}  // namespace quorate::process
