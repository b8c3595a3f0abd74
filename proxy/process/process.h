// Process: `quorate run`, the control thread. Starts, connects and stops the parts of the proxy.
//
//   Membership ── map ──► Topology ── plan ──► workers
//       ▲ ▲ ▲                                   │ │
//       │ │ └── HealthChecker ◄─── link events ─┘ │
//       │ └──── QuorumController ◄─ slot requests ┘
//       └────── OperatorSteps ◄── admin port ──► AdminPages
//
//   SIGTERM, SIGINT   drain: stop accepting, finish accepted commands, exit 0; sent twice: stop now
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
#include <vector>

#include "proxy/admin/admin_api.h"
#include "proxy/admin/http_server.h"
#include "proxy/common/log.h"
#include "proxy/config/load.h"
#include "proxy/control/changes/io/operator_steps.h"
#include "proxy/control/changes/io/orphan_job.h"
#include "proxy/control/changes/io/server_check.h"
#include "proxy/control/changes/operator_command.h"
#include "proxy/control/discovery/io/discoverer.h"
#include "proxy/control/discovery/io/resolver.h"
#include "proxy/control/faults/io/fault_distributor.h"
#include "proxy/control/faults/io/fault_tracker.h"
#include "proxy/control/health/io/health_checker.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/incidents/timeline.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/metrics/io/stats_collector.h"
#include "proxy/control/plan/io/busy_script_tracker.h"
#include "proxy/control/plan/io/file_pools.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/io/forwarding.h"
#include "proxy/control/quorum/io/quorum_controller.h"
#include "proxy/control/shards/io/cache_failover_driver.h"
#include "proxy/control/shards/io/failover_driver.h"
#include "proxy/control/shards/io/shard_watch.h"
#include "proxy/drill/api/io/drill_api.h"
#include "proxy/drill/record/io/report_service.h"
#include "proxy/member/clock_sync.h"
#include "proxy/member/last_map.h"
#include "proxy/member/standalone.h"
#include "proxy/process/listeners.h"
#include "proxy/process/memory_monitor.h"
#include "proxy/process/reload_reader.h"
#include "proxy/process/run.h"
#include "proxy/process/service/service_manager.h"
#include "proxy/process/status/admin_pages.h"
#include "proxy/process/upgrade/client_transfer.h"
#include "proxy/process/upgrade/handover.h"
#include "proxy/process/upgrade/predecessor.h"
#include "proxy/process/upgrade/script_transfer.h"
#include "proxy/process/upgrade/successor.h"

namespace quorate::process {

class Process final : private admin::Commands {
 public:
  explicit Process(RunOptions options);
  ~Process() override;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  /// Returns the exit code. Serves until a signal stops the process.
  int run();

 private:
  // Start. A step returns false if the process cannot start.
  bool load_configuration();
  bool bind_addresses();
  bool bind_admin();
  bool open_admin_port();
  int serve_admin();  ///< returns 0 or a libuv error
  void apply_admin_tls();
  bool bind_peer_port();
  bool start_membership();
  void set_membership(std::unique_ptr<member::Membership> membership);
  bool start_workers();
  void start_signals();
  bool report_ready();
  std::string write_addresses() const;  ///< into the ready file; returns why that has failed
  bool cannot_start(std::string_view event, std::initializer_list<common::LogField> fields);
  void announce();

  // The map and the plan.
  void on_agreed(std::shared_ptr<const cluster::ClusterMap> map);
  void on_map(std::shared_ptr<const cluster::ClusterMap> map);
  void on_found(const std::string& pool);
  void apply_settings(config::Settings next);
  void publish_plan();
  void on_tick();
  void update_drills();
  void publish_facts();

  // Commands of the admin port.
  std::pair<int, std::string> orphans(const std::string& body) override;
  void change(const std::string& body, std::function<void(int, std::string)> answer) override;
  /// Returns the command that `body` asks for, or why this proxy refuses it.
  base::Result<control::OperatorCommand, std::string> command_of(const std::string& body);
  void order_drill(const std::string& body, std::function<void(int, std::string)> answer) override;
  admin::Drills& drills() override { return *report_service_; }
  void reload(bool is_dry_run, std::function<void(admin::ReloadOutcome)> answer) override;
  void begin_upgrade(const std::string& body,
                     std::function<void(int, std::string)> answer) override;
  bool unpause(const std::string& name) override;

  // Reload (reloading.cpp). A step that returns a text returns why the reload is refused, or "".
  struct ReloadRequest {
    bool is_dry_run = false;
    std::function<void(admin::ReloadOutcome)> answer;
  };
  void refuse_blocked_reloads();
  void reload_on_signal();
  bool postpones_reload();  ///< returns true if a signal's reload must wait for an upgrade
  void read_for_reloads();
  void answer_reload(const ReloadFiles& files, const ReloadRequest& order);
  admin::ReloadOutcome try_reload(const ReloadFiles& files, bool is_dry_run);
  std::string open_admin(const config::AdminSettings& next, bool is_dry_run,
                         const common::ListeningSocket*& socket);
  std::string refusal_for_removal(const control::OperatorCommand& command) const;
  void move_admin(const config::AdminSettings& former, const common::ListeningSocket* socket);
  std::string cluster_warnings(const config::Settings& next) const;
  void forget_removed_pools(const relay::ServingPlan& former);
  void on_exit_finished(relay::FinishedExit exit);

  // Upgrade (upgrading.cpp), as the new process.
  upgrade::Predecessor::Upcalls predecessor_upcalls();
  bool inherit_sockets();
  bool inherit_map();
  void warn_of_inherited_map();
  void take_over();
  std::string blocker_to_taking_over();
  bool on_commit(const upgrade::Commit& commit);
  void on_taken_over();

  // Upgrade, as the old process. A step that returns a text returns why it refuses, or "".
  upgrade::Successor::Upcalls successor_upcalls();
  std::string refusal_for_changes() const;
  std::string refusal_for_upgrade() const;
  std::string send_offer();
  void send_commit();
  void on_upgrade_failed();
  void on_replaced();
  void answer_upgrade();
  void step_upgrade();
  void leave();

  // Shutdown.
  void on_signal(int number);
  void begin_drain();
  void drain_workers();
  void stop(std::string_view why);
  void on_worker_drained();

  const RunOptions options_;
  config::Settings settings_;
  relay::ProcessFacts facts_;
  MemoryMonitor memory_monitor_{facts_};
  uint32_t worker_count_ = 1;
  control::Phase phase_ = control::Phase::kServing;
  int exit_code_ = 0;
  ServiceManager service_;

  uv_loop_t loop_{};
  common::Mailbox mailbox_;
  io::ReadBuffer buffer_;
  std::vector<uv_signal_t> signals_;
  uv_timer_t facts_timer_{};
  uv_timer_t drain_timer_{};

  control::Topology topology_;
  control::Timeline timeline_;
  std::unique_ptr<member::ClockSync> clock_sync_;  ///< only in a cluster
  std::unique_ptr<member::Membership> membership_;
  member::Standalone* alone_ = nullptr;      ///< membership_, if there is no cluster
  std::optional<member::LastMap> last_map_;  ///< only with a data directory

  common::ListeningSockets sockets_;
  const common::ListeningSocket* admin_socket_ = nullptr;
  const common::ListeningSocket* peer_socket_ = nullptr;
  Listeners listeners_{sockets_};
  control::Workers workers_;
  uint32_t drained_workers_ = 0;
  bool workers_drain_ = false;

  control::WorkerQueries queries_{workers_, mailbox_};
  control::StatsCollector stats_{topology_, queries_};
  std::optional<Handover> handover_;  ///< set with membership_
  control::Forwarding forwarding_{workers_, mailbox_, facts_.memory};
  // These parts are constructed before loop_ is initialized and before settings_ is loaded.
  control::FaultTracker faults_{&loop_, settings_, facts_};
  control::Discoverer discoverer_;
  control::Resolver resolver_{&loop_, settings_, topology_};
  control::IncidentTracker incident_tracker_;
  control::BusyScriptTracker busy_script_tracker_{topology_, facts_.busy_scripts};
  control::HealthChecker health_checker_;
  control::QuorumController quorum_controller_;
  control::FilePools file_pools_;
  control::ShardWatch shard_watch_;
  std::optional<control::FailoverDriver> failover_driver_;
  control::CacheFailoverDriver cache_failover_driver_{&loop_, buffer_, topology_};
  control::FaultDistributor fault_distributor_{&loop_, faults_, topology_, workers_};
  drill::DrillAgent drills_{topology_, faults_, timeline_};
  std::optional<drill::DrillApi> drill_api_;
  std::unique_ptr<drill::ReportService> report_service_;

  std::string admin_token_;
  admin::AccessControl admin_access_{settings_.admin};
  AdminPages pages_;
  std::optional<control::OperatorSteps> operator_steps_;
  control::ServerCheck server_check_{&loop_};
  control::OrphanJob orphan_job_;
  std::optional<admin::HttpServer> admin_;

  ReloadReader reload_reader_{mailbox_};
  base::Instant reload_began_{};
  std::optional<ServiceManager::Reloading> reloading_;
  std::vector<ReloadRequest> waiting_reloads_;  ///< these need the next read
  bool has_reload_signal_ = false;              ///< so does a SIGHUP

  upgrade::Predecessor predecessor_{&loop_, predecessor_upcalls()};
  upgrade::Channel upgrade_channel_{&loop_};  ///< to the new process
  upgrade::Successor successor_{upgrade_channel_, successor_upcalls()};
  std::optional<upgrade::ClientTransfer> client_transfer_;  ///< once the new process serves
  upgrade::ScriptTransfer script_transfer_;
  upgrade::Outcome upgrade_outcome_;
  std::function<void(int, std::string)> upgrade_answer_;
  base::Instant replaced_at_{};
  bool has_postponed_reload_ = false;
};

}  // namespace quorate::process
