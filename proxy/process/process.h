// Process: `quorate run`, the control thread. It constructs and connects the parts of the proxy,
// starts them, turns each map into a plan, and stops them. The features are components
// (control/io/component.h); list_components() gives their order.
//
//   Membership ── map ──► Topology ── plan ──► workers
//       ▲ ▲ ▲                                   │ │
//       │ │ └── HealthChecker ◄─── link events ─┘ │
//       │ └──── QuorumController ◄─ slot requests ┘
//       └────── ChangeApi ◄── AdminPort ──► AdminPages
//
//   SIGTERM, SIGINT   be unready for shutdown_delay; then drain: stop accepting, finish accepted
//                     commands, exit 0; sent twice: stop now
//   SIGHUP            reload the configuration, all or nothing, and reopen the log file
//   SIGUSR2           upgrade: hand sockets and clients to the program that now lies at our path
//   SIGUSR1, SIGTTIN, SIGTTOU and other unused signals are ignored
#pragma once

#include <uv.h>

#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/common/log.h"
#include "proxy/common/timer.h"
#include "proxy/control/api/io/change_api.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/discovery/io/address_keeper.h"
#include "proxy/control/discovery/io/discoverer.h"
#include "proxy/control/discovery/io/resolver.h"
#include "proxy/control/faults/io/fault_distributor.h"
#include "proxy/control/faults/io/fault_tracker.h"
#include "proxy/control/fleet/io/fleet_monitor.h"
#include "proxy/control/health/io/health_checker.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/state_file.h"
#include "proxy/control/metrics/io/stats_collector.h"
#include "proxy/control/migration/io/migration_driver.h"
#include "proxy/control/quorum/io/forwarding.h"
#include "proxy/control/quorum/io/quorum_controller.h"
#include "proxy/control/scripts/io/busy_script_tracker.h"
#include "proxy/control/shards/io/shard_service.h"
#include "proxy/control/workload/io/workload_monitor.h"
#include "proxy/drill/api/io/drill_service.h"
#include "proxy/process/admin_api.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/audit_log.h"
#include "proxy/process/listeners.h"
#include "proxy/process/membership_driver.h"
#include "proxy/process/memory_monitor.h"
#include "proxy/process/readiness_tracker.h"
#include "proxy/process/reloader.h"
#include "proxy/process/run.h"
#include "proxy/process/service/service_manager.h"
#include "proxy/process/signals.h"
#include "proxy/process/status/admin_pages.h"
#include "proxy/process/ticker.h"
#include "proxy/process/upgrade/state_transfer.h"
#include "proxy/process/upgrade/takeover.h"
#include "proxy/process/upgrade/upgrader.h"
#include "proxy/process/worker_driver.h"

namespace quorate::process {

class Process {
 public:
  explicit Process(RunOptions options);
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  /// Returns the exit code. Serves until a signal stops the process.
  int run();

 private:
  /// A loop that is ready before the members that follow it are constructed.
  struct Loop : uv_loop_t {
    Loop();
  };

  // How the parts call each other.
  void list_components();
  member::Upcalls membership_upcalls();
  worker::Worker::Upcalls worker_upcalls();
  Takeover::Upcalls takeover_upcalls();
  Upgrader::Upcalls upgrader_upcalls();

  // Start. A step returns false if the process cannot start.
  bool load_configuration();
  bool inherit_sockets();
  bool read_state_files();
  /// These two return false if clients would lose a database.
  bool check_databases();
  bool check_db_zero();
  bool owns_data_dir() {
    return !takeover_.is_taking_over() && membership_.handover().owns_data_dir();
  }
  bool bind_ports();
  std::optional<std::string> check_new_pools();
  bool start_membership();
  void start_workers();
  void on_tick(bool is_idle, base::Duration delay);
  bool open_admin_port();
  bool report_ready();
  bool cannot_start(std::string_view event, std::initializer_list<common::LogField> fields);
  void announce();
  /// Writes the ready file. Returns why that has failed, or nullopt.
  std::optional<std::string> write_addresses() const;
  void renew_ready_file() const;

  // The map and the plan.
  void on_map(std::shared_ptr<const cluster::ClusterMap> map);
  void on_found(const std::string& name);
  void on_exit_finished(relay::FinishedExit exit);
  void apply_settings(config::Settings next);
  void publish_plan();

  // Shutdown.
  void on_signal(int number);
  void drain();
  void stop(std::string_view why);

  // The state that the components share.
  const RunOptions options_;
  std::vector<std::string> pools_with_orphans_;  ///< by the samples of check_new_pools()
  config::Settings settings_;
  relay::ProcessFacts facts_;
  control::Phase phase_ = control::Phase::kServing;
  int exit_code_ = 0;
  Loop loop_;
  Ticker ticker_{&loop_, facts_};
  common::Timer shutdown_timer_{&loop_};
  common::Mailbox mailbox_;
  io::ReadBuffer buffer_;
  control::Topology topology_;
  control::Timeline timeline_;
  common::ListeningSockets sockets_;
  Listeners listeners_{sockets_};
  control::Workers workers_;
  control::WorkerQueries queries_{workers_, mailbox_};
  control::Forwarding forwarding_{workers_, mailbox_, facts_.memory};
  admin::AccessControl admin_access_{settings_.admin};

  // The parts that others call. A constructor may keep a reference to a later part, but must not
  // use it.
  MembershipDriver membership_;
  WorkerDriver worker_driver_;
  MemoryMonitor memory_monitor_;
  control::StatsCollector stats_;
  control::FleetMonitor fleet_{&loop_, buffer_, settings_, facts_, topology_, stats_};
  control::WorkloadMonitor workload_{{settings_, facts_, topology_, workers_, queries_, fleet_},
                                     &loop_,
                                     [this] { return owns_data_dir(); }};
  control::FaultTracker faults_;
  control::FaultDistributor fault_distributor_;
  control::Discoverer discoverer_;
  control::Resolver resolver_;
  control::AddressKeeper address_keeper_{
      {&loop_, settings_, facts_, topology_, workers_, timeline_}, buffer_};
  control::IncidentTracker incident_tracker_;
  control::BusyScriptTracker busy_scripts_;
  control::HealthChecker health_checker_;
  control::QuorumController quorum_controller_;
  control::ShardService shards_;
  drill::DrillService drills_;
  control::ChangeApi changes_;
  control::MigrationDriver migrations_{{phase_, settings_, topology_, facts_.memory, mailbox_},
                                       &loop_};
  AdminPages pages_;
  AuditLog audit_log_{settings_, facts_, topology_, timeline_};
  const admin::Handler admin_api_;
  AdminPort admin_port_;
  ServiceManager service_;
  StateTransfer state_transfer_;
  Takeover takeover_;
  Upgrader upgrader_;
  ReadinessTracker readiness_{{phase_, settings_, topology_, incident_tracker_, pages_, upgrader_},
                              [this] { publish_plan(); }};
  control::LateChecker late_checker_{settings_, topology_, health_checker_.health()};
  Reloader reloader_;
  Signals signals_;
  control::StateFile stages_file_{&loop_, [this] { return topology_.minimum_stages().encode(); },
                                  [this] { return owns_data_dir(); }};
  control::StateFile databases_file_{&loop_, [this] { return control::databases_of(settings_); },
                                     [this] { return owns_data_dir(); }};

  control::Components components_{phase_};
};

}  // namespace quorate::process
