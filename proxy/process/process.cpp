#include "proxy/process/process.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "proxy/client/latest_backends.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/checks/cross_checks.h"
#include "proxy/config/checks/own_member.h"
#include "proxy/config/units.h"
#include "proxy/control/deletes/io/kept_deletes_log.h"
#include "proxy/control/descriptors.h"
#include "proxy/control/inspection/io/first_start.h"
#include "proxy/control/io/process_usage.h"
#include "proxy/control/orphans/io/orphan_counter.h"
#include "proxy/control/persistence/io/persistence_watch.h"
#include "proxy/control/persistence/io/save_driver.h"
#include "proxy/control/plan/io/file_pools.h"
#include "proxy/control/plan/io/removed_backends.h"
#include "proxy/control/plan/running_drill.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/rollout/io/policy_reporter.h"
#include "proxy/control/rollout/io/rollout_driver.h"
#include "proxy/control/shards/io/own_writes_reporter.h"
#include "proxy/exit_code.h"
#include "proxy/member/keyring_of.h"
#include "proxy/member/last_map.h"
#include "proxy/member/random.h"
#include "proxy/process/config_watcher.h"
#include "proxy/process/renewal/file_watcher.h"
#include "proxy/process/renewal/sources.h"
#include "proxy/process/service/activated_sockets.h"
#include "proxy/version.h"

namespace quorate::process {

namespace {

/// The content of the ready file.
struct ReadyAddresses {
  pid_t pid = 0;
  uint16_t admin = 0;
  uint16_t peer = 0;
  std::map<std::string, std::vector<std::string>> pools{};

  JSON_FIELDS(pid, omit_empty(admin), omit_empty(peer), omit_empty(pools))
};

std::string os_name() {
  utsname name{};
  ::uname(&name);
  return std::string(name.sysname) + " " + name.release + " " + name.machine;
}

uint64_t max_memory_of(const config::Settings& settings) {
  return settings.max_memory != 0 ? settings.max_memory
                                  : control::read_machine().default_max_memory();
}

void check_descriptor_limit(const config::Settings& settings, uint32_t workers) {
  const uint64_t limit = control::raise_descriptor_limit();
  const control::DescriptorNeed need = control::descriptors_needed(settings, workers);
  if (need.expected <= limit) return;
  common::log_warn("fewer file descriptors than max_clients and pinned_connections need",
                   {{"limit", limit},
                    {"needed", need.all()},
                    {"of_these_pinned", need.lent},
                    {"clients_possible", limit > need.others ? limit - need.others : 0},
                    {"hint",
                     "raise it with ulimit -n or LimitNOFILE=, or lower max_clients or "
                     "pinned_connections"}});
}

void log_limits_reached(const std::vector<relay::LimitReport>& reports) {
  for (const relay::LimitReport& one : reports) {
    common::log_warn("client reached a limit", {{"pool", one.pool},
                                                {"client", one.client},
                                                {"limit", one.limit},
                                                {"effect", one.effect},
                                                {"held_bytes", one.held_bytes}});
  }
}

}  // namespace

Process::Loop::Loop() : uv_loop_t{} { ASSERT(uv_loop_init(this) == 0); }

Process::Process(RunOptions options)
    : options_(std::move(options)),
      membership_(
          {&loop_, buffer_, mailbox_, settings_, facts_, topology_, workers_, incident_tracker_},
          {.on_map =
               [this](std::shared_ptr<const cluster::ClusterMap> map) { on_map(std::move(map)); },
           .publish_plan = [this] { publish_plan(); },
           .check_new_pools = [this] { return check_new_pools(); }}),
      worker_driver_(
          {workers_, facts_, topology_, listeners_, [this](std::string_view why) { stop(why); }},
          &loop_),
      memory_monitor_(facts_, workers_),
      stats_(topology_, queries_),
      faults_(&loop_, settings_, facts_),
      fault_distributor_(&loop_, faults_, topology_, workers_),
      discoverer_(&loop_, buffer_, [this](const std::string& pool) { on_found(pool); }),
      resolver_(&loop_, settings_, topology_),
      incident_tracker_(
          {settings_, options_.config_file, facts_, topology_, discoverer_, resolver_,
           address_keeper_, quorum_controller_, faults_.active(), timeline_, fleet_, workload_},
          [this](cluster::PoolSerial pool, uint64_t number) {
            return shards_.losses().lost_keys(pool, number);
          }),
      busy_scripts_(topology_, facts_.busy_scripts),
      health_checker_(
          {&loop_, phase_, settings_, topology_, workers_, discoverer_, address_keeper_,
           incident_tracker_.local_health()},
          buffer_,
          {std::bind_front(&control::IncidentTracker::on_probe, &incident_tracker_),
           std::bind_front(&control::IncidentTracker::on_no_connection, &incident_tracker_)}),
      quorum_controller_({phase_, settings_, topology_, health_checker_.health(), queries_}, &loop_,
                         buffer_),
      shards_({&loop_, buffer_, settings_, topology_, quorum_controller_.admission(),
               incident_tracker_.backends(), [this] { return incident_tracker_.has_caught_up(); }},
              facts_),
      drills_({&loop_, phase_, settings_, topology_, faults_, timeline_, workers_, queries_,
               [this] { publish_plan(); }}),
      changes_({&loop_, phase_, settings_, facts_, topology_, resolver_,
                quorum_controller_.admission(), busy_scripts_, workload_,
                [this] { return upgrader_.refusal_for_changes(); }}),
      pages_({phase_, settings_, facts_, topology_, fault_distributor_, health_checker_.health(),
              discoverer_, quorum_controller_.admission(), quorum_controller_.copy_alarms(),
              incident_tracker_, shards_.progress(), admin_access_, drills_.agent(), stats_, fleet_,
              workload_, listeners_, membership_.clock_sync()},
             queries_, [this] { readiness_.update(); }),
      admin_api_(make_admin_api({admin_port_, admin_access_, audit_log_, pages_, topology_,
                                 queries_, changes_, drills_, reloader_, upgrader_})),
      admin_port_({&loop_, buffer_, settings_, options_.config_file, sockets_, incident_tracker_,
                   admin_api_}),
      service_(workers_, incident_tracker_),
      state_transfer_({settings_, facts_, topology_, queries_, resolver_, health_checker_.health(),
                       membership_, pages_, workload_}),
      takeover_({&loop_, sockets_, listeners_, admin_port_, membership_, state_transfer_},
                takeover_upcalls()),
      upgrader_({mailbox_, options_.command, phase_, settings_, workers_, sockets_, listeners_,
                 admin_port_, membership_, service_, state_transfer_, takeover_},
                &loop_, upgrader_upcalls()),
      reloader_({options_.config_file, phase_, settings_, facts_, topology_, queries_, sockets_,
                 listeners_, admin_port_, service_, upgrader_, late_checker_, membership_},
                mailbox_,
                {.apply_settings =
                     [this](config::Settings next, std::map<std::string, std::string> refused) {
                       topology_.set_refused_pools(std::move(refused));
                       apply_settings(std::move(next));
                     },
                 .renew_ready_file = [this] { renew_ready_file(); },
                 .on_signal_outcome =
                     [this](const admin::ReloadReply& outcome) {
                       audit_log_.add_signal("reload", outcome.ok);
                     }}),
      signals_([this](int number) { on_signal(number); }) {
  mailbox_.open(&loop_);
  stats_.subscribe([this](const std::vector<relay::WorkerReport>& reports) {
    ticker_.on_reports(reports);
    fleet_.on_second(reports);
    health_checker_.on_reports(reports);
    if (phase_ == control::Phase::kServing) incident_tracker_.on_reports(reports);
  });
  list_components();
}

Process::~Process() {
  workers_.clear();
  uv_run(&loop_, UV_RUN_DEFAULT);
  uv_loop_close(&loop_);
}

int Process::run() {
  ignore_unused_signals();
  const bool loaded = load_configuration() && inherit_sockets();
  // The handlers come first: a signal may arrive as soon as a port or the ready file exists.
  if (loaded) signals_.start(&loop_);
  const bool is_takeover = takeover_.is_taking_over();
  const bool started = loaded && read_state_files() && check_databases() && check_db_zero() &&
                       bind_ports() && start_membership();
  if (started) start_workers();
  if (started && is_takeover) {
    takeover_.begin();
  } else if (started && report_ready()) {
    announce();
  } else {
    stop("could not start");
  }
  uv_run(&loop_, UV_RUN_DEFAULT);
  return exit_code_;
}

// ---- How the parts call each other.

/// Each event reaches the components in this order. A new component goes before the reloader.
void Process::list_components() {
  components_.add(changes_);         // ends a sweep before a worker has another ring
  components_.add(address_keeper_);  // knows a name before a worker dials it
  components_.add(worker_driver_);   // has each plan first; the threads end before the rest closes
  components_.emplace<control::OwnWritesReporter>(control::OwnWritesReporterDependencies{
      settings_, topology_, workers_, queries_,
      [this] { return !takeover_.is_taking_over() && membership_.handover().owns_data_dir(); }});
  components_.add(memory_monitor_);
  components_.add(workload_);
  components_.add(stages_file_);  // a voter owns the data_dir only until its membership closes
  components_.add(databases_file_);
  components_.add(fleet_);
  components_.add(membership_);  // once it is closed, no map and no answer reaches the rest
  components_.add(pages_);
  components_.add(drills_);
  components_.add(stats_);
  components_.emplace<control::FilePools>(settings_);
  components_.emplace<control::RemovedBackends>();
  components_.emplace<control::KeptDeletesLog>(*facts_.kept_deletes);
  components_.emplace<control::OrphanCounter>(settings_, topology_);
  components_.emplace<control::PersistenceWatch>(&loop_, buffer_, settings_, topology_);
  components_.emplace<control::SaveDriver>(&loop_, buffer_, settings_, topology_);
  components_.add(quorum_controller_);
  components_.add(busy_scripts_);
  components_.add(fault_distributor_);
  components_.add(incident_tracker_);  // knows a backend before its first probe
  components_.add(health_checker_);
  components_.add(late_checker_);
  components_.add(readiness_);
  components_.add(shards_);  // shards_ and service_ show the incidents of the same tick
  components_.add(migrations_);
  components_.emplace<control::PolicyReporter>(settings_, topology_, queries_, facts_);
  components_.emplace<control::RolloutDriver>(settings_, topology_);
  components_.add(discoverer_);
  components_.add(resolver_);
  components_.add(service_);
  components_.add(faults_);
  components_.add(admin_port_);
  components_.add(signals_);
  components_.add(audit_log_);
  components_.emplace<FileWatcher>(mailbox_, topology_, reloader_, incident_tracker_);
  if (options_.watches_config) {
    components_.emplace<ConfigWatcher>(&loop_, options_.config_file, reloader_);
  }
  components_.add(reloader_);
  components_.add(takeover_);  // these two come last, because their ticks may end the process
  components_.add(upgrader_);
}

member::Upcalls Process::membership_upcalls() {
  member::Upcalls upcalls;
  upcalls.on_map = [this](std::shared_ptr<const cluster::ClusterMap> map) {
    shards_.wake();
    membership_.on_agreed(std::move(map));
  };
  upcalls.on_events = [this](const auto& events) {
    incident_tracker_.on_group_events(events);
    forwarding_.on_group_events(events);
  };
  upcalls.on_probe_order = [this](const group::ProbeOrder& order) {
    health_checker_.on_probe_order(order);
  };
  upcalls.refusal_for_login = [this](const member::NewServer& server) {
    return control::withheld_password(settings_, server.pool, server.name, server.address);
  };
  upcalls.reload = [this](const member::MemberReload& asked, auto answer) {
    reloader_.reload({.is_dry_run = asked.is_dry_run,
                      .allows_hidden_keys = asked.allows_hidden_keys,
                      .force = asked.force,
                      .file_hash = asked.file_hash},
                     [answer](const auto& reply) { answer(common::write_json(reply)); });
  };
  member::PeerUpcalls& peers = upcalls.peers;
  peers.on_forward = [this](uint64_t reply_to, std::string_view bytes, member::Pieces more) {
    const bool is_trusted = !membership_.get().forwarder().is_restricted(reply_to);
    if (is_trusted && audit_log_.take_note(bytes)) return true;
    if (is_trusted && quorum_controller_.copy_alarms().take_note(bytes, topology_.map()))
      return true;
    return forwarding_.on_request(reply_to, bytes, std::move(more));
  };
  peers.on_forward_reply = [this](raft::MemberId from, std::string_view bytes,
                                  member::Pieces more) {
    return forwarding_.on_reply(from, bytes, std::move(more));
  };
  peers.after_forwards = [this] { forwarding_.deliver_incoming(); };
  peers.on_member_lost = [this](raft::MemberId member) {
    forwarding_.on_member_lost(member);
    membership_.handover().on_member_lost(member);
    readiness_.proxies().on_member_lost(member);
    mailbox_.post([this] { readiness_.update(); });
  };
  peers.on_drill_message = [this](const member::DrillMessage& note) { drills_.on_message(note); };
  peers.on_drill_link = [this](const std::string& proxy) { drills_.agent().on_link(proxy); };
  peers.on_stats = [this](const member::StatsPeer& from, std::string_view bytes) {
    fleet_.on_message(from, bytes);
  };
  peers.max_memory = [this] { return facts_.memory.limit.load(); };
  peers.has_room = [this] { return facts_.memory.use() <= facts_.memory.full_mark(); };
  peers.on_received = [this](size_t bytes) { memory_monitor_.on_received(bytes); };
  return upcalls;
}

worker::Worker::Upcalls Process::worker_upcalls() {
  return {.on_link_events =
              [this](uint32_t worker, std::vector<relay::LinkEvent> events) {
                mailbox_.post([this, worker, events = std::move(events)] {
                  if (phase_ == control::Phase::kServing)
                    busy_scripts_.share(membership_.get(), common::monotonic_now());
                  ticker_.on_link_events(events);
                  health_checker_.on_link_events(worker, events);
                });
              },
          .on_limit_reports =
              [this](std::vector<relay::LimitReport> reports) {
                mailbox_.post([all = std::move(reports)] { log_limits_reached(all); });
              },
          .on_drained =
              [this](uint32_t) { mailbox_.post([this] { worker_driver_.on_worker_drained(); }); },
          .on_gathering =
              [this](uint32_t worker, relay::Gathering gathering) {
                mailbox_.post([this, worker, gathering = std::move(gathering)] {
                  queries_.ask_for_client(worker, gathering, topology_.plan());
                });
              },
          .on_forwards =
              [this](std::vector<relay::Forward> forwards) {
                forwarding_.deliver(std::move(forwards));
              },
          .on_invalidations =
              [this](std::vector<relay::RemoteInvalidation> invalidations) {
                forwarding_.deliver_invalidations(std::move(invalidations));
              },
          .on_slot_requests =
              [this](std::vector<relay::PoolSlotRequest> slot_requests) {
                mailbox_.post([this, slot_requests = std::move(slot_requests)] {
                  quorum_controller_.slot_requests().add(slot_requests, common::monotonic_now());
                });
              },
          .on_tight_memory =
              [this](uint32_t caller) {
                for (uint32_t number = 0; number < workers_.size(); ++number) {
                  if (number != caller) workers_[number]->measure_memory();
                }
              },
          .on_exit_finished =
              [this](relay::FinishedExit exit) {
                mailbox_.post([this, exit] { on_exit_finished(exit); });
              }};
}

Takeover::Upcalls Process::takeover_upcalls() {
  return {
      .open_ports =
          [this] {
            if (report_ready() && open_admin_port()) return true;
            stop("could not start");
            return false;
          },
      .publish_plan = [this] { publish_plan(); },
      .on_serving =
          [this] {
            announce();
            readiness_.update();
          },
      .on_client =
          [this](worker::TransferredClient client) { upgrader_.take_client(std::move(client)); },
      .stop_expecting = [this](std::optional<uint64_t> id) { upgrader_.stop_expecting(id); },
      .fail =
          [this](std::string_view event, const std::string& why) {
            why.empty() ? cannot_start(event, {}) : cannot_start(event, {{"why", why}});
            stop("could not start");
          }};
}

Upgrader::Upcalls Process::upgrader_upcalls() {
  return {.refusal = [this]() -> std::optional<std::string> {
            if (pages_.is_shutting_down()) return "the proxy is shutting down";
            if (control::running_drill(topology_.map())) return "a drill is running; stop it first";
            if (migrations_.is_running()) return "this proxy runs a migration; wait for its end";
            // A sweep would go on deleting by the ring of this process.
            if (changes_.is_sweeping()) return "a sweep for orphans is running; wait for its end";
            return std::nullopt;
          },
          .announce_upgrade =
              [this] {
                readiness_.update();
                return readiness_.proxies().own().since_ms;
              },
          .renew_ready_file = [this] { renew_ready_file(); },
          .drain =
              [this](base::Duration timeout) {
                phase_ = control::Phase::kDraining;
                worker_driver_.drain(timeout);
              }};
}

// ---- Start.

/// Returns false. Logs the error, and also prints it on the terminal if the log goes to a file.
bool Process::cannot_start(std::string_view event, std::initializer_list<common::LogField> fields) {
  common::log_error(event, fields);
  if (!settings_.log.file.empty()) {
    std::string text = "quorate: " + std::string(event);
    for (const common::LogField& field : fields) {
      text.append("; ").append(field.name).append(": ").append(field.value);
    }
    common::print_error_output(text + "\n");
  }
  exit_code_ = kExitFailed;
  return false;
}

bool Process::load_configuration() {
  ConfigSources sources;
  auto loaded = load_and_record(options_.config_file, sources);
  const auto colour =
      ::isatty(STDERR_FILENO) != 0 ? config::Colour::kAlways : config::Colour::kNever;
  if (!loaded.ok()) {
    common::print_error_output(config::render(loaded.error(), colour));
    // systemd starts the proxy again after kExitFailed.
    const bool may_pass = std::ranges::any_of(loaded.error(), [](const config::Diagnostic& one) {
      return one.message.starts_with(config::kNoOwnAddress);
    });
    exit_code_ = may_pass ? kExitFailed : kExitConfiguration;
    return false;
  }
  // Probes and Prometheus need an open admin address, so only `check` and a reload warn of it.
  std::erase_if(loaded.value().warnings,
                [](const config::Diagnostic& one) { return one.message == config::kAdminIsOpen; });
  common::print_error_output(config::render(loaded.value().warnings, colour));
  settings_ = std::move(loaded).value().settings;
  reloader_.set_sources(std::move(sources));
  if (!common::open_log(settings_.log)) {
    common::print_error_output("quorate: cannot open log file " + settings_.log.file + "\n");
    exit_code_ = kExitFailed;
    return false;
  }
  const uint64_t max_memory = max_memory_of(settings_);
  facts_.workers = settings_.workers != 0 ? settings_.workers
                                          : control::read_machine().default_workers(max_memory);
  facts_.version = kVersion;
  facts_.run_id = member::random_hex(40);
  facts_.os = os_name();
  facts_.process_id = ::getpid();
  facts_.started = common::wall_now();
  memory_monitor_.set_limit(max_memory);
  check_descriptor_limit(settings_, facts_.workers);
  return true;
}

bool Process::inherit_sockets() {
  if (options_.take_over < 0) {
    sockets_.inherit(activated_sockets());
    return true;
  }
  const auto why = takeover_.await_offer(common::Descriptor(options_.take_over));
  readiness_.proxies().inherit(takeover_.ready_since_ms());
  return !why || cannot_start("cannot take over", {{"why", *why}});
}

bool Process::read_state_files() {
  auto why = stages_file_.read(settings_.cluster.data_dir, "encryption-stages");
  if (!stages_file_.saved().empty() && !topology_.minimum_stages().inherit(stages_file_.saved()))
    why = stages_file_.path() + " is damaged";
  if (why) {
    return cannot_start(
        "cannot read the stages of encryption",
        {{"why", *why}, {"hint", "if `quorate diff` shows no difference, delete the file"}});
  }
  why = databases_file_.read(settings_.cluster.data_dir, "databases");
  return !why || cannot_start("cannot read the data_dir", {{"why", *why}});
}

bool Process::check_databases() {
  // An upgrade repeats the flags of the first start, which were no consent to this file.
  const bool is_upgrade = takeover_.is_taking_over();
  if (options_.allows_hidden_keys && !is_upgrade) return true;
  const auto why =
      control::changed_database(takeover_.databases().value_or(databases_file_.saved()), settings_);
  return !why || cannot_start("clients would not find their keys",
                              {{"why", *why},
                               {"hint", std::string("correct the file; quorate ") +
                                            (is_upgrade ? "reload" : "run") +
                                            " --allow-hidden-keys takes it anyway"}});
}

bool Process::check_db_zero() {
  if (takeover_.databases() || !databases_file_.saved().empty()) return true;  // not from 0.3.0
  const bool is_upgrade = takeover_.is_taking_over();
  const std::filesystem::path data_dir = settings_.cluster.data_dir;
  std::error_code ignored;
  const bool may_refuse_restart = !options_.allows_hidden_keys && !data_dir.empty() &&
                                  std::filesystem::exists(data_dir / member::kLastMapFile, ignored);
  for (const auto& [pool, verdict] : control::check_db_zero(settings_)) {
    // A refused upgrade costs nothing, because the old process goes on.
    if (is_upgrade || (verdict.has_keys && may_refuse_restart)) {
      return cannot_start(
          "clients would not find their keys",
          {{"pool", pool},
           {"why", verdict.text},
           {"hint", std::string("remove db = 0 from the file. If the pool's "
                                "clients use only database 0, ") +
                        (is_upgrade ? "write it again after the upgrade, and reload each proxy"
                                    : "give quorate run --allow-hidden-keys")}});
    }
    if (!verdict.has_keys) continue;
    common::log_warn("pool hides databases",
                     {{"pool", pool},
                      {"why", verdict.text},
                      {"hint", "if the pool's clients need them, remove db = 0"}});
  }
  return true;
}

bool Process::bind_ports() {
  topology_.build_plan(settings_, {}, {});
  auto why = listeners_.prepare(settings_, facts_.workers, false);
  if (why) {
    listeners_.abandon();
    return cannot_start(*why, {});
  }
  why = admin_port_.bind();
  if (why) {
    return cannot_start(*why, {{"hint", "each proxy on a host needs its own admin.listen"}});
  }
  if (!takeover_.is_taking_over() && !open_admin_port()) return false;
  why = membership_.bind(sockets_);
  return !why || cannot_start(*why, {{"hint", "this is the peer port; see [cluster] listen"}});
}

bool Process::open_admin_port() {
  const auto why = admin_port_.serve();
  return !why || cannot_start("cannot listen on the admin port", {{"why", *why}});
}

std::optional<std::string> Process::check_new_pools() {
  std::set<std::string> started = topology_.started_pools();
  std::set<std::string> served;  // by the old process
  for (const auto& backend : takeover_.offer().backends)
    served.insert(backend.name.substr(0, backend.name.find('\n')));
  for (const std::string& name : served) {
    const config::PoolSettings* pool = settings_.find_pool(name);
    if (pool == nullptr || !pool->has_shards()) started.insert(name);
  }
  std::map<std::string, std::string> refused;
  // A proxy without a cluster keeps no state, so it cannot know which pools it has served.
  const bool may_have_served = !settings_.cluster.grouped();
  for (const auto& [pool, verdict] :
       control::check_first_starts(settings_, started, may_have_served)) {
    // A refused upgrade costs nothing, because the old process goes on.
    if (served.contains(pool) && verdict.is_of_roles) return "pool " + pool + ": " + verdict.text;
    if (served.contains(pool)) continue;
    late_checker_.watch(pool, verdict.unchecked);
    if (verdict.text.empty()) continue;
    if (verdict.refuses && (!options_.allows_hidden_keys || verdict.is_of_roles)) {
      refused[pool] = verdict.text;
    } else {
      common::log_warn("pool hides keys", {{"pool", pool}, {"why", verdict.text}});
      pools_with_orphans_.push_back(pool);
    }
  }
  late_checker_.watch_unseen_servers();
  topology_.set_refused_pools(std::move(refused));
  return std::nullopt;
}

bool Process::start_membership() {
  const upgrade::Offer& offer = takeover_.offer();
  discoverer_.set_pools(settings_);
  auto why = membership_.start(membership_upcalls(), offer.has_log);
  if (why) return cannot_start("cannot take part in the cluster", {{"why", *why}});
  forwarding_.set_membership(&membership_.get());
  forwarding_.set_calls(membership_.handover().calls());
  components_.set_membership(membership_.get());
  if (!settings_.cluster.grouped()) {
    why = state_transfer_.inherit_map(offer);
    if (why) return cannot_start("cannot read the backends of the old process", {{"why", *why}});
    membership_.define_pools();
    for (const std::string& pool : pools_with_orphans_)
      membership_.standalone()->suspect_orphans(pool);
  }
  membership_.publish_facts();
  return true;
}

void Process::start_workers() {
  worker_driver_.start(worker_upcalls());
  // The first plan may not have come from a map, and its listeners are bound only now.
  pages_.on_plan();
  health_checker_.on_plan();
  ticker_.start(settings_.cluster.role == config::MemberRole::kObserver,
                std::bind_front(&Process::on_tick, this));
}

void Process::on_tick(bool is_idle, base::Duration delay) {
  if (topology_.is_plan_behind()) publish_plan();
  membership_.get().set_idle(is_idle);
  components_.on_tick(is_idle, delay);
  if (pages_.is_shutting_down() || takeover_.is_taking_over() || upgrader_.is_upgrading() ||
      upgrader_.is_replaced() || topology_.map().drill() != nullptr) {
    ticker_.hurry();
  }
}

std::optional<std::string> Process::write_addresses() const {
  if (options_.ready_file.empty()) return std::nullopt;
  ReadyAddresses ready{.pid = ::getpid(), .admin = admin_port_.port()};
  if (const auto* socket = membership_.peer_socket()) ready.peer = socket->port();
  for (const Listeners::Bound& bound : listeners_.bound()) {
    if (!bound.is_sentinel_port) ready.pools[bound.pool].push_back(bound.text);
  }
  return common::write_atomically(options_.ready_file, common::write_json(ready) + "\n", 0666,
                                  common::Durability::kNone);
}

bool Process::report_ready() {
  const auto why = write_addresses();
  return !why || cannot_start("cannot write the ready file",
                              {{"file", options_.ready_file}, {"why", *why}});
}

void Process::renew_ready_file() const {
  if (const auto why = write_addresses()) {
    common::log_warn("cannot write the ready file", {{"file", options_.ready_file}, {"why", *why}});
  }
}

void Process::announce() {
  sockets_.settle();
  const uint16_t port = admin_port_.port();
  common::log_info("started", {{"version", kVersion},
                               {"workers", facts_.workers},
                               {"max_memory", facts_.memory.limit.load()},
                               {"admin", port != 0 ? std::to_string(port) : "none"}});
  service_.ready();
}

// ---- The map and the plan.

void Process::on_map(std::shared_ptr<const cluster::ClusterMap> map) {
  if (topology_.refuse_released_pools(settings_, *map)) membership_.define_pools();
  const bool differs = topology_.set_map(std::move(map)) || membership_.has_given_up_session();
  if (differs && phase_ != control::Phase::kStopping) publish_plan();
  if (topology_.map().drill() != nullptr) ticker_.hurry();
  components_.on_map();
}

void Process::on_found(const std::string& name) {
  if (phase_ == control::Phase::kStopping) return;
  std::string text;
  for (const control::FoundPrimary& primary : discoverer_.found(name)->primaries) {
    text += (text.empty() ? "" : " ") + primary.address.text();
    for (const control::ServerAddress& replica : primary.replicas) text += "<" + replica.text();
  }
  common::log_info("servers found", {{"pool", name}, {"servers", text}});
  publish_plan();
}

void Process::on_exit_finished(relay::FinishedExit exit) {
  if (phase_ == control::Phase::kStopping ||
      !topology_.registry().on_exit_finished(exit.pool, exit.exit, facts_.workers))
    return;
  common::log_info("pool removed",
                   {{"pool", topology_.plan_for_workers()->pools[exit.pool]->name}});
  facts_.scripts.flush(exit.pool);
  queries_.forget_pause(exit.pool);
  publish_plan();
}

void Process::apply_settings(config::Settings next) {
  const config::LogSettings old_log = settings_.log;
  if (next.pools.size() > settings_.pools.size()) check_descriptor_limit(next, facts_.workers);
  // load() forbids core dumps for a file with keys. Keys that leave the file stay in memory.
  if (next.allow_core_dumps || (settings_.allow_core_dumps && settings_.has_keys()))
    config::set_dumpable(next.allow_core_dumps);
  settings_ = std::move(next);
  if (!(settings_.log == old_log) && !common::open_log(settings_.log)) {
    common::log_error("cannot open log file", {{"file", settings_.log.file}});
    settings_.log = old_log;
  }
  memory_monitor_.set_limit(max_memory_of(settings_));
  discoverer_.set_pools(settings_);
  membership_.define_pools();
  membership_.get().renew_tls(settings_.cluster.tls);
  publish_plan();
  membership_.get().renew_keyring(member::keyring_of(settings_));
  health_checker_.on_reload();
}

void Process::publish_plan() {
  ticker_.hurry();
  const auto former = topology_.shared_plan();
  topology_.build_plan(settings_, discoverer_.all_found(), membership_.session());
  client::set_latest_backends(topology_.plan());
  const auto& served = topology_.plan().pools;
  for (const auto& pool : former->pools) {
    if (pool == nullptr || (pool->id < served.size() && served[pool->id] != nullptr)) continue;
    health_checker_.forget(pool->id);
    stats_.forget(*pool);
    common::log_info("pool closes",
                     {{"pool", pool->name}, {"clients", facts_.pool_clients[pool->id].load()}});
  }
  components_.on_plan();
}

// ---- Shutdown.

void Process::on_signal(int number) {
  ticker_.hurry();
  if (number == SIGUSR2) {
    return upgrader_.begin({}, [this](int status, const std::string&) {
      audit_log_.add_signal("upgrade", status == 200);
    });
  }
  if (number == SIGHUP) return reloader_.on_signal();
  if (pages_.is_shutting_down()) return stop("second signal");
  if (takeover_.is_taking_over()) return stop("signal");
  if (upgrader_.is_replaced()) return upgrader_.leave();
  const base::Duration delay = settings_.shutdown_delay;
  if (delay == base::Duration::zero()) phase_ = control::Phase::kDraining;
  pages_.set_shutting_down();
  upgrader_.give_up("the proxy is shutting down");
  service_.stopping();
  readiness_.update();
  if (phase_ == control::Phase::kDraining) return drain();
  common::log_info("shutting down", {{"shutdown_delay", config::duration_text(delay)}});
  shutdown_timer_.start(delay, [this] { drain(); });
}

void Process::drain() {
  phase_ = control::Phase::kDraining;
  common::log_info("draining", {{"clients", worker_driver_.clients()}});
  // Leadership and slots move before the clients leave, so that no command waits for a new owner.
  membership_.handover().leave([this] {
    if (phase_ != control::Phase::kStopping) worker_driver_.drain(settings_.drain_timeout);
  });
}

void Process::stop(std::string_view why) {
  if (phase_ == control::Phase::kStopping) return;
  phase_ = control::Phase::kStopping;
  if (!workers_.empty()) {
    common::log_info("stopping", {{"why", why}, {"clients_cut_off", worker_driver_.clients()}});
  }
  components_.close();
  ticker_.close();
  shutdown_timer_.close();
  mailbox_.close();
}

int run(RunOptions options) { return Process(std::move(options)).run(); }

}  // namespace quorate::process
