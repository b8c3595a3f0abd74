// IncidentTracker: keeps the incident list (control/incidents/incident.h). It gives the pure
// classes their time and their facts, and writes their events to the log and the timeline.
//
// A proxy that starts or joins first gets its cluster's history. These old changes are logged at
// level debug, and end with one line, "caught up".
//
// Runs on the control loop. Process and HealthChecker call it when something happens, so the times
// in the timeline are exact.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/group/local_health.h"
#include "proxy/control/discovery/io/discoverer.h"
#include "proxy/control/discovery/io/resolver.h"
#include "proxy/control/faults/active_faults.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/health/io/prober.h"
#include "proxy/control/incidents/host_load.h"
#include "proxy/control/incidents/incident_debouncer.h"
#include "proxy/control/incidents/map_change_reporter.h"
#include "proxy/control/incidents/peer_incidents.h"
#include "proxy/control/io/component.h"
#include "proxy/control/metrics/tls_report.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/io/quorum_controller.h"
#include "proxy/control/timeline/timeline.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

class AddressKeeper;
class FleetMonitor;
class WorkloadMonitor;

class IncidentTracker final : public Component {
 public:
  /// All must outlive the tracker, which uses none of them before set_membership().
  struct Sources {
    const config::Settings& settings;
    const std::string& config_file;
    const relay::ProcessFacts& facts;
    const Topology& topology;
    const Discoverer& discoverer;
    const Resolver& resolver;
    const AddressKeeper& address_keeper;
    QuorumController& quorum_controller;
    const ActiveFaults& faults;
    Timeline& timeline;
    const FleetMonitor& fleet;
    const WorkloadMonitor& workload;
  };

  IncidentTracker(const Sources& sources, MapChangeReporter::LostKeys lost_keys)
      : from_(sources), map_reporter_(std::move(lost_keys)) {}

  void set_membership(member::Membership& membership) override;
  /// `admin_port` is the port that was bound, or 0.
  void set_admin_port(uint16_t admin_port);

  /// Logs the events. They come before the map that they have changed.
  void on_group_events(const std::vector<group::Event>& events);
  void on_map() override { on_topology(); }
  void on_plan() override { on_topology(); }

  /// Returns the absolute path of the configuration file.
  const std::string& config_file() const { return config_file_; }
  void on_probe(const ProbeResult& result);
  void on_no_connection(cluster::BackendId backend, std::string_view refusal);
  void on_reports(const std::vector<relay::WorkerReport>& reports);
  void on_tick(const Tick& tick) override;
  /// Sets the readiness that the other proxies get with the incidents.
  void set_readiness(const group::Readiness& readiness);
  /// Sets why changed certificates or secret files are not in use.
  void set_renewal_problems(std::vector<std::string> all) { renewal_problems_ = std::move(all); }

  /// Returns the incident list of this moment.
  const IncidentList& fresh_incidents();
  /// Returns the incident list of the last tick.
  const IncidentList& incidents() const { return debouncer_.incidents(); }
  const BackendTracker& backends() const { return backends_; }
  const WorkerSymptoms& workers() const { return workers_; }
  const ErrorRateMonitor& failures() const { return failures_; }
  const Timeline& timeline() const { return from_.timeline; }
  /// Returns why this proxy does not know the pool's servers, or may have old ones; or nullopt.
  std::optional<std::string> problem_of(const relay::PoolPlan& pool,
                                        const member::MemberStatus& member_status) const;
  /// Returns why a load balancer should prefer other proxies, or nullopt. See fresh_incidents().
  const std::optional<std::string>& unready_reason() const { return readiness_.reason(); }
  bool has_caught_up() const { return has_caught_up_; }
  const group::LocalHealth& local_health() const { return local_health_; }
  uint64_t now_ms() const;

 private:
  void on_topology();
  void catch_up(const member::MemberStatus& member_status);
  void note_leader(const member::MemberStatus& member_status);
  void note_drill();
  void note_epochs();
  void note_refusals();
  const std::vector<std::string>& drift();
  ClusterCondition cluster_condition(const member::MemberStatus& member_status) const;
  void tell_peers();
  void follow_first_start(const relay::ServingPlan& plan, bool has_error);
  void publish();

  const Sources from_;
  member::Membership* membership_ = nullptr;
  std::string config_file_;
  std::string admin_option_;

  BackendTracker backends_;
  MapChangeReporter map_reporter_;
  WorkerSymptoms workers_;
  ErrorRateMonitor failures_;
  HandshakeLog handshakes_;
  KeyShares shares_;
  IncidentDebouncer debouncer_;
  ReadinessCheck readiness_;
  group::Readiness told_readiness_;
  EventBatch batch_;
  group::LocalHealth local_health_;
  HostLoad host_load_;
  base::Instant lacks_descriptors_until_{};

  std::optional<std::vector<std::string>> drift_;  ///< until the map or the file changes
  std::vector<std::string> renewal_problems_;
  bool has_caught_up_ = false;
  bool has_served_ = false;  ///< during a first start
  uint64_t old_changes_ = 0;
  uint64_t has_leader_since_ms_ = 0;
  uint64_t plan_epoch_ = 0;
  std::string leader_;
  std::vector<cluster::LeaseId> fault_leases_;  ///< the faults that `injected_` was made from
  FaultTargets injected_;
  uint64_t injected_ms_ = 0;  ///< the last time at which a fault was active
  bool is_stale_ = true;      ///< true if the next tick must assess again
  bool had_leader_ = false;
  uint64_t leader_seen_ms_ = 0;
  std::shared_ptr<const group::Connectivity> connectivity_;  ///< at the last tick
  uint64_t assessed_ms_ = 0;
  std::map<uint64_t, uint64_t> epoch_seen_ms_;  ///< see Situation
};

}  // namespace quorate::control
