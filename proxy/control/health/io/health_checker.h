// HealthChecker: runs the health checks of the backends and passes on the results.
//
//   Prober ─── results ─────► HealthChecker ─┬─► in a cluster: Membership, where the voters decide
//   workers ── link events ─►                └─► alone: Health decides on ejection and readmission
//
// A link event never ejects a backend; the event only makes the next probe come sooner. An ejection
// is a change of the map, so it reaches the workers with the next plan (Process::on_map).
//
// An observer probes only when its ProbeSchedule says so. Otherwise it records what the voters see.
//
// Runs on the control loop. Called by Process.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/local_health.h"
#include "proxy/control/discovery/io/address_keeper.h"
#include "proxy/control/discovery/io/discoverer.h"
#include "proxy/control/health/health.h"
#include "proxy/control/health/idle_pools.h"
#include "proxy/control/health/io/prober.h"
#include "proxy/control/health/probe_schedule.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/phase.h"
#include "proxy/control/plan/io/topology.h"

namespace quorate::control {

/// The references must outlive the HealthChecker.
struct HealthCheckerDependencies {
  uv_loop_t* loop_;
  const Phase& phase_;
  const config::Settings& settings_;
  const Topology& topology_;
  const Workers& workers_;
  Discoverer& discoverer_;
  AddressKeeper& address_keeper_;
  const group::LocalHealth& local_health_;
};

class HealthChecker final : public Component, HealthCheckerDependencies {
 public:
  /// Tell the incident list what the checks and the workers see.
  struct Upcalls {
    std::function<void(const ProbeResult&)> on_probe;
    /// `refusal` is the server's answer to a worker's handshake, or empty.
    std::function<void(cluster::BackendId, std::string_view refusal)> on_no_connection;
  };

  HealthChecker(const HealthCheckerDependencies& dependencies, io::ReadBuffer& buffer,
                Upcalls upcalls);

  void set_membership(member::Membership& membership) override;
  /// Probes the backends of the current plan from now on.
  void on_plan() override;
  void on_tick(const Tick& tick) override;
  /// Makes the map agree with Health again, after a reload has redefined pools.
  void on_reload();
  void forget(cluster::PoolId pool) { health_.remove_pool(pool); }
  void on_probe_order(const group::ProbeOrder& order);
  void on_link_events(uint32_t worker, const std::vector<relay::LinkEvent>& events);
  void on_reports(const std::vector<relay::WorkerReport>& reports);
  void close() override { prober_.close(); }

  const Health& health() const { return health_; }

 private:
  /// Returns true while a drill makes this proxy act dead or frozen. Its failures are then no
  /// evidence about the backends.
  bool is_silenced() const;
  void add_foreign_targets(std::vector<ProbeTarget>& targets) const;
  cluster::BackendSerial serial_of(cluster::BackendId id) const;
  bool is_silent_only_here(const ProbeResult& result);
  void on_probe(const ProbeResult& result);
  std::string run_id_for_map(const ProbeResult& result) const;
  void note_address(const ProbeResult& result);
  void note_identity(const ProbeResult& result);
  void probe_soon(cluster::BackendId id);
  void adopt_schedules(const std::vector<ProbeTarget>& targets);
  void update_schedules(base::Instant now);
  void schedule_after(const ProbeResult& result);
  void schedule_after(const relay::LinkEvent& event);
  void set_timer(cluster::BackendId id, const ProbeSchedule& schedule);
  void record_check_of_voters(cluster::BackendId id, Reachability reach);
  void notify_workers(cluster::BackendId id, relay::BackendNews news);
  void apply_health();
  void readmit_if_steady(cluster::BackendId id);
  void eject(cluster::BackendId id);
  void readmit(cluster::BackendId id);

  const Upcalls upcalls_;
  member::Membership* membership_ = nullptr;
  bool is_alone_ = false;  ///< true if the membership has no cluster
  Health health_;
  Prober prober_;
  std::map<cluster::BackendId, uint32_t> silent_probes_;   ///< for is_silent_only_here()
  std::vector<cluster::Change> first_identities_;          ///< for the next tick
  std::map<cluster::BackendId, ProbeSchedule> schedules_;  ///< only in an observer
  IdlePools idle_pools_;                                   ///< likewise
};

}  // namespace quorate::control
