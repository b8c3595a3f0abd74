#include "proxy/process/process.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

#include <nlohmann/json.hpp>

#include "proxy/admin/token.h"
#include "proxy/common/clock.h"
#include "proxy/control/changes/io/outcome_page.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/descriptors.h"
#include "proxy/control/io/process_usage.h"
#include "proxy/control/plan/seed.h"
#include "proxy/exit_code.h"
#include "proxy/member/observer.h"
#include "proxy/member/random.h"
#include "proxy/process/ready_file.h"
#include "proxy/process/status/pages.h"
#include "proxy/version.h"

namespace quorate::process {

namespace {

std::string random_hex(size_t digits) {
  std::string text;
  while (text.size() < digits) {
    char part[17];
    std::snprintf(part, sizeof part, "%016llx",
                  static_cast<unsigned long long>(member::random_number()));
    text.append(part);
  }
  text.resize(digits);
  return text;
}

/// By default these signals end or suspend a process. Scripts that were written for other proxies
/// send some of them: twemproxy takes SIGTTIN, SIGTTOU and SIGUSR1. SIGUSR2 gets its handler later.
void ignore_unused_signals() {
  for (const int number : {SIGTTIN, SIGTTOU, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGIO, SIGPWR}) {
    std::signal(number, SIG_IGN);
  }
  for (int number = SIGRTMIN; number <= SIGRTMAX; ++number) std::signal(number, SIG_IGN);
}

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

std::vector<cluster::DefinePool> pool_seeds(const config::Settings& settings) {
  std::vector<cluster::DefinePool> seeds;
  for (const config::PoolSettings& pool : settings.pools) {
    if (pool.discovery != config::Discovery::kNone) continue;  // each proxy runs its own discovery
    if (pool.resolve == config::Resolve::kAll) continue;       // the Resolver defines it
    seeds.push_back(control::seed_of(pool, settings.cluster));
  }
  return seeds;
}

uint64_t connected_clients(const relay::ProcessFacts& facts) {
  uint64_t clients = 0;
  for (const auto& count : facts.pool_clients) clients += count.load(std::memory_order_relaxed);
  return clients;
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

/// Returns a refusal if the command removes a voter, and too few of the others run. The cluster
/// could then not even undo the removal. The leader ends the session of a member that is down.
std::string refusal_for_voters(const control::OperatorCommand& command,
                               const cluster::ClusterMap& map, const group::Connectivity& table) {
  const auto* step =
      command.steps.empty() ? nullptr : std::get_if<raft::Change>(&command.steps.front());
  const auto* removal = step != nullptr ? std::get_if<raft::Remove>(&step->front()) : nullptr;
  if (removal == nullptr || map.members.at(removal->id).role != cluster::MemberRole::kVoter)
    return {};
  size_t voters = 0;
  std::vector<std::string> down;
  for (const auto& [id, member] : map.members) {
    if (member.role != cluster::MemberRole::kVoter || id == removal->id) continue;
    ++voters;
    const bool has_session = std::ranges::any_of(
        map.sessions, [id = id](const auto& one) { return one.second.member == id; });
    const bool runs = has_session && (table.members.empty() || table.find(id) != nullptr);
    if (!runs) down.push_back(member.name);
  }
  if (down.empty() || 2 * down.size() < voters) return {};
  return "the other voters would have no majority, because member " + down.front() +
         " is down: start or remove that member first";
}

/// Returns a refusal if the command adds a server that would get none of its pool's passwords.
std::string refusal_for_logins(const control::OperatorCommand& command,
                               const config::Settings& settings, const cluster::ClusterMap& map) {
  const std::vector<std::string> before = control::withheld_passwords(settings, map);
  for (const std::string& warning :
       control::withheld_passwords(settings, control::map_after(command, map))) {
    if (std::ranges::find(before, warning) == before.end()) {
      return warning + "; then repeat this command";
    }
  }
  return {};
}

}  // namespace

Process::Process(RunOptions options)
    : options_(std::move(options)),
      discoverer_(&loop_, buffer_, [this](const std::string& pool) { on_found(pool); }),
      incident_tracker_({settings_, options_.config_file, facts_, topology_, discoverer_, resolver_,
                         quorum_controller_, faults_.active(), timeline_},
                        [this](cluster::PoolSerial pool, uint64_t number) {
                          return shard_watch_.losses().lost_keys(pool, number);
                        }),
      health_checker_(&loop_, buffer_, phase_, settings_, topology_, workers_, discoverer_,
                      incident_tracker_),
      quorum_controller_(&loop_, buffer_, phase_, settings_, topology_, health_checker_.health(),
                         queries_),
      shard_watch_(&loop_, buffer_, settings_, topology_, facts_,
                   [this](cluster::BackendSerial server) {
                     const cluster::ClusterMap& map = topology_.map();
                     const cluster::PoolRules& pool =
                         map.pools.at(map.backends.at(server).pool).rules;
                     if (pool.is_quorum()) return quorum_controller_.admission().report_of(server);
                     return pool.protocol == cluster::Protocol::kRedis
                                ? failover_driver_->report_of(server)
                                : cache_failover_driver_.report_of(server);
                   }),
      pages_({phase_, settings_, facts_, topology_, fault_distributor_, health_checker_.health(),
              discoverer_, quorum_controller_.admission(), quorum_controller_.copy_alarms(),
              incident_tracker_, shard_watch_.progress(), admin_access_, drills_, stats_},
             queries_) {
  ASSERT(uv_loop_init(&loop_) == 0);
  mailbox_.open(&loop_);
  uv_timer_init(&loop_, &facts_timer_);
  uv_timer_init(&loop_, &drain_timer_);
  facts_timer_.data = drain_timer_.data = this;
  stats_.subscribe([this](const std::vector<relay::WorkerReport>& reports) {
    if (phase_ == control::Phase::kServing) incident_tracker_.on_reports(reports);
  });
}

Process::~Process() {
  workers_.clear();
  uv_run(&loop_, UV_RUN_DEFAULT);
  uv_loop_close(&loop_);
}

int Process::run() {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // a file size limit must fail the write, not end the process
  ignore_unused_signals();
  const bool loaded = load_configuration() && inherit_sockets();
  // The handlers come first: a signal may arrive as soon as a port or the ready file exists.
  if (loaded) start_signals();
  const bool started = loaded && bind_addresses() && bind_admin() && bind_peer_port() &&
                       start_membership() && start_workers() &&
                       (predecessor_.is_taking_over() || report_ready());
  if (!started) {
    stop("could not start");
  } else if (predecessor_.is_taking_over()) {
    take_over();
  } else {
    announce();
  }
  uv_run(&loop_, UV_RUN_DEFAULT);
  return exit_code_;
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
  auto loaded = config::load_file(options_.config_file, config::process_environment());
  const auto colour =
      ::isatty(STDERR_FILENO) != 0 ? config::Colour::kAlways : config::Colour::kNever;
  if (!loaded.ok()) {
    common::print_error_output(config::render(loaded.error(), colour));
    exit_code_ = kExitConfiguration;
    return false;
  }
  common::print_error_output(config::render(loaded.value().warnings, colour));
  settings_ = std::move(loaded).value().settings;
  if (!common::open_log(settings_.log)) {
    common::print_error_output("quorate: cannot open log file " + settings_.log.file + "\n");
    exit_code_ = kExitFailed;
    return false;
  }
  const uint64_t max_memory = max_memory_of(settings_);
  worker_count_ = settings_.workers != 0 ? settings_.workers
                                         : control::read_machine().default_workers(max_memory);
  facts_.version = kVersion;
  facts_.run_id = random_hex(40);
  facts_.os = os_name();
  facts_.process_id = ::getpid();
  facts_.workers = worker_count_;
  facts_.started = common::wall_now();
  memory_monitor_.set_limit(max_memory);
  check_descriptor_limit(settings_, worker_count_);
  return true;
}

bool Process::bind_addresses() {
  topology_.build_plan(settings_, {}, {});
  if (predecessor_.is_taking_over()) listeners_.hold_back();
  const std::string why = listeners_.prepare(settings_, worker_count_, false);
  if (why.empty()) return true;
  listeners_.abandon();
  return cannot_start(why, {});
}

bool Process::bind_admin() {
  if (!settings_.admin.listen) return true;
  const auto& address = *settings_.admin.listen;
  auto socket = sockets_.open(listen_spec(address, "the admin port"), 1);
  if (!socket.ok()) {
    return cannot_start(socket.error(),
                        {{"hint", "each proxy on a host needs its own admin.listen"}});
  }
  admin_socket_ = socket.value();
  return predecessor_.is_taking_over() || open_admin_port();
}

bool Process::open_admin_port() {
  const int status = admin_socket_ != nullptr ? serve_admin() : 0;
  return status == 0 ||
         cannot_start("cannot listen on the admin port", {{"why", uv_strerror(status)}});
}

int Process::serve_admin() {
  const upgrade::Offer& offer = predecessor_.offer();
  const bool keeps_token =
      predecessor_.is_taking_over() && offer.admin_port == admin_socket_->port();
  const auto created = keeps_token ? base::Result<std::string, std::string>(offer.token)
                                   : admin::create_token(admin_socket_->port());
  // Without a token file, the admin port still serves its pages but accepts no change.
  if (!created.ok()) common::log_warn("no token for the admin port", {{"why", created.error()}});
  admin_token_ = created.ok() ? created.value() : random_hex(64);
  if (!admin_) {
    admin_.emplace(&loop_, buffer_,
                   admin::make_admin_api(pages_, *this, admin_access_, admin_token_));
  }
  apply_admin_tls();
  return admin_->listen(admin_socket_->copy());
}

bool Process::bind_peer_port() {
  const config::ClusterSettings& cluster = settings_.cluster;
  if (!cluster.grouped() || cluster.role == config::MemberRole::kObserver) return true;
  const config::Address& address = *cluster.listen;
  auto socket = sockets_.open(listen_spec(address, "the peer port"), 1);
  if (socket.ok()) {
    peer_socket_ = socket.value();
    return true;
  }
  return cannot_start(socket.error(), {{"hint", "this is the peer port; see [cluster] listen"}});
}

bool Process::start_membership() {
  if (settings_.cluster.grouped()) {
    clock_sync_ = std::make_unique<member::ClockSync>(
        settings_.cluster.role != config::MemberRole::kObserver, facts_.cluster_offset_us);
  }
  const member::Upcalls upcalls{
      .on_map =
          [this](std::shared_ptr<const cluster::ClusterMap> map) { on_agreed(std::move(map)); },
      .on_events =
          [this](const auto& events) {
            incident_tracker_.on_group_events(events);
            forwarding_.on_group_events(events);
          },
      .on_probe_order =
          [this](const group::ProbeOrder& order) { health_checker_.on_probe_order(order); },
      .on_forward =
          [this](uint64_t reply_to, std::string_view bytes, member::Pieces more) {
            const bool is_trusted = !membership_->is_restricted(reply_to);
            if (is_trusted && quorum_controller_.copy_alarms().take_note(bytes, topology_.map()))
              return true;
            return forwarding_.on_request(reply_to, bytes, std::move(more));
          },
      .on_forward_reply =
          [this](raft::MemberId from, std::string_view bytes, member::Pieces more) {
            return forwarding_.on_reply(from, bytes, std::move(more));
          },
      .after_forwards = [this] { forwarding_.deliver_incoming(); },
      .on_member_lost =
          [this](raft::MemberId member) {
            forwarding_.on_member_lost(member);
            handover_->on_member_lost(member);
          },
      .on_stopped =
          [this](const std::string&) {
            publish_facts();
            if (handover_) handover_->on_map();
          },
      .on_drill_message =
          [this](const member::DrillMessage& note) {
            drills_.on_message(note);
            drill_api_->update();
            report_service_->on_message(note);
          },
      .on_drill_link = [this](const std::string& proxy) { drills_.on_link(proxy); },
      .refusal_for_login =
          [this](const member::NewServer& server) {
            return control::withheld_password(settings_, server.pool, server.name, server.address);
          },
      .clock_sync = clock_sync_.get(),
      .max_memory = [this] { return facts_.memory.limit.load(); },
      .on_received =
          [this](size_t bytes) {
            if (!memory_monitor_.on_received(bytes)) return;
            for (auto& worker : workers_) worker->measure_memory();
          }};
  discoverer_.set_pools(settings_);
  if (!settings_.cluster.data_dir.empty()) {
    last_map_.emplace(&loop_, settings_.cluster.data_dir);
    if (auto map = last_map_->read()) on_map(std::move(map));
  }
  if (!settings_.cluster.grouped()) {
    auto alone = std::make_unique<member::Standalone>(member::random_nonce(), upcalls);
    alone_ = alone.get();
    set_membership(std::move(alone));
    if (!inherit_map()) return false;
    alone_->define(pool_seeds(settings_));
  } else if (settings_.cluster.role == config::MemberRole::kObserver) {
    set_membership(std::make_unique<member::Observer>(&loop_, buffer_, settings_.cluster, upcalls));
  } else {
    auto local_member = std::make_unique<member::LocalMember>(
        &loop_, buffer_, mailbox_, settings_.cluster, [this] { return peer_socket_->copy(); },
        upcalls);
    local_member->define(pool_seeds(settings_));
    if (const std::string why = local_member->start(predecessor_.offer().has_log); !why.empty()) {
      return cannot_start("cannot take part in the cluster", {{"why", why}});
    }
    set_membership(std::move(local_member));
  }
  publish_facts();
  return true;
}

void Process::set_membership(std::unique_ptr<member::Membership> membership) {
  membership_ = std::move(membership);
  handover_.emplace(&loop_, *membership_, topology_, workers_, settings_.cluster.election_timeout,
                    [this] { publish_plan(); });
  forwarding_.set_membership(membership_.get());
  forwarding_.set_calls(handover_->calls());
  health_checker_.set_membership(*membership_);
  quorum_controller_.set_membership(*membership_);
  incident_tracker_.set_membership(*membership_, admin_socket_ ? admin_socket_->port() : 0);
  failover_driver_.emplace(&loop_, buffer_, settings_, *membership_);
  pages_.set_membership(*membership_, clock_sync_.get());
  drills_.set_membership(*membership_);
  report_service_ = std::make_unique<drill::ReportService>(&loop_, settings_, topology_, timeline_,
                                                           faults_, queries_, *membership_);
  drill_api_.emplace(settings_, topology_, drills_, *membership_, drill::DrillApi::Upcalls{[this] {
                       return report_service_->highest_number() + 1;
                     }});
  operator_steps_.emplace(&loop_, phase_, *membership_);
}

bool Process::start_workers() {
  const worker::Worker::Upcalls upcalls{
      .on_link_events =
          [this](uint32_t worker, std::vector<relay::LinkEvent> events) {
            mailbox_.post([this, worker, events = std::move(events)] {
              if (phase_ == control::Phase::kServing)
                busy_script_tracker_.share(*membership_, common::monotonic_now());
              health_checker_.on_link_events(worker, events);
            });
          },
      .on_limit_reports =
          [this](std::vector<relay::LimitReport> reports) {
            mailbox_.post([all = std::move(reports)] { log_limits_reached(all); });
          },
      .on_drained = [this](uint32_t) { mailbox_.post([this] { on_worker_drained(); }); },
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
  for (uint32_t number = 0; number < worker_count_; ++number) {
    workers_.push_back(
        std::make_unique<worker::Worker>(number, member::random_number(), facts_, upcalls));
  }
  listeners_.commit();
  pages_.set_listen_addresses(listeners_.by_pool(topology_.plan()));
  health_checker_.update_targets();
  for (uint32_t number = 0; number < worker_count_; ++number) {
    workers_[number]->start(topology_.plan_for_workers(),
                            listeners_.take_orders(topology_.plan(), number));
  }
  uv_timer_start(
      &facts_timer_, [](uv_timer_t* timer) { static_cast<Process*>(timer->data)->on_tick(); }, 100,
      100);
  return true;
}

void Process::start_signals() {
  signals_.resize(4);
  const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR2};
  for (size_t i = 0; i < signals_.size(); ++i) {
    uv_signal_init(&loop_, &signals_[i]);
    signals_[i].data = this;
    uv_signal_start(
        &signals_[i],
        [](uv_signal_t* handle, int number) {
          static_cast<Process*>(handle->data)->on_signal(number);
        },
        numbers[i]);
  }
}

std::string Process::write_addresses() const {
  if (options_.ready_file.empty()) return {};
  nlohmann::ordered_json ready;
  ready["pid"] = ::getpid();
  if (admin_socket_) ready["admin"] = admin_socket_->port();
  if (peer_socket_) ready["peer"] = peer_socket_->port();
  for (const Listeners::Bound& bound : listeners_.bound())
    ready["pools"][bound.pool].push_back(bound.text);
  return write_ready_file(options_.ready_file, ready.dump() + "\n");
}

bool Process::report_ready() {
  const std::string why = write_addresses();
  return why.empty() ||
         cannot_start("cannot write the ready file", {{"file", options_.ready_file}, {"why", why}});
}

void Process::announce() {
  sockets_.settle();
  common::log_info("started",
                   {{"version", kVersion},
                    {"workers", worker_count_},
                    {"max_memory", facts_.memory.limit.load()},
                    {"admin", admin_socket_ ? std::to_string(admin_socket_->port()) : "none"}});
  service_.ready();
}

// ---- The map and the plan.

void Process::on_agreed(std::shared_ptr<const cluster::ClusterMap> map) {
  if (failover_driver_) failover_driver_->wake();
  if (last_map_ && !last_map_->is_news(*map)) return;
  if (last_map_ && (!handover_ || handover_->owns_data_dir())) last_map_->keep(map);
  on_map(std::move(map));
  if (handover_) handover_->on_map();
}

void Process::on_map(std::shared_ptr<const cluster::ClusterMap> map) {
  const bool differs = topology_.set_map(std::move(map));
  // A member that has become outdated gives up its session, though its old map still has it.
  const bool gave_up = membership_ != nullptr && membership_->session() == cluster::SessionId{} &&
                       topology_.map().sessions.contains(topology_.plan().session);
  busy_script_tracker_.on_map();
  if ((differs || gave_up) && phase_ != control::Phase::kStopping) publish_plan();
  incident_tracker_.on_topology();
  pages_.on_topology();
  update_drills();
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

void Process::publish_plan() {
  const auto session = handover_ ? handover_->session() : cluster::SessionId{};
  const auto former = topology_.shared_plan();
  topology_.build_plan(settings_, discoverer_.all_found(), session);
  forget_removed_pools(*former);
  orphan_job_.on_plan(topology_.plan());
  for (uint32_t number = 0; number < workers_.size(); ++number) {
    workers_[number]->adopt(topology_.plan_for_workers(),
                            listeners_.take_orders(topology_.plan(), number));
  }
  pages_.set_listen_addresses(listeners_.by_pool(topology_.plan()));
  fault_distributor_.update();
  incident_tracker_.on_topology();
  health_checker_.update_targets();
}

void Process::on_tick() {
  if (memory_monitor_.on_tick(common::monotonic_now())) {
    for (auto& worker : workers_) worker->measure_memory();
  }
  publish_facts();
  for (const auto& report : facts_.login_failures.take_reports(common::monotonic_now())) {
    common::log_warn("authentication failed", {{"pool", report.pool},
                                               {"times", report.count},
                                               {"last_client", report.client},
                                               {"last_user", report.user}});
  }
  if (clock_sync_ != nullptr) {
    // The map of a new cluster may not have all founders yet.
    const size_t members =
        std::max(topology_.map().members.size(), settings_.cluster.bootstrap.size());
    clock_sync_->on_tick(topology_.member_status(*membership_).has_leader ? members : 0);
  }
  update_drills();
  if (phase_ != control::Phase::kStopping) stats_.on_tick(common::monotonic_now());
  if (phase_ == control::Phase::kServing)
    file_pools_.on_tick(*membership_, settings_, common::monotonic_now());
  quorum_controller_.on_tick();
  if (phase_ == control::Phase::kServing)
    busy_script_tracker_.share(*membership_, common::monotonic_now());
  if (phase_ == control::Phase::kServing) incident_tracker_.on_tick();
  if (phase_ != control::Phase::kStopping) {
    shard_watch_.on_tick(*membership_, incident_tracker_.backends(),
                         incident_tracker_.has_caught_up());
  }
  failover_driver_->on_tick();
  if (phase_ == control::Phase::kServing) resolver_.on_tick(*membership_, common::monotonic_now());
  service_.on_tick(common::monotonic_now(), workers_, incident_tracker_);
  if (phase_ == control::Phase::kServing) cache_failover_driver_.step(*membership_);
  refuse_blocked_reloads();
  step_upgrade();
}

void Process::update_drills() {
  if (topology_.renew_canary_pass(common::wall_now()) && phase_ != control::Phase::kStopping)
    publish_plan();
  if (!drill_api_ || phase_ == control::Phase::kStopping) return;
  drills_.update();
  if (!workers_.empty()) report_service_->update(drills_.drill_state().running());
  drill_api_->update();
}

/// Shares the state of the group with the workers.
void Process::publish_facts() {
  if (membership_ == nullptr) return;
  const member::MemberStatus now = topology_.member_status(*membership_);
  const relay::GroupFacts facts{.role = now.role,
                                .member = now.member,
                                .cluster = now.cluster,
                                .leader = now.leader,
                                .term = now.term,
                                .applied = now.applied,
                                .behind = now.behind.value_or(0),
                                .has_leader = now.has_leader,
                                .incidents = incident_tracker_.incidents().by_pool()};
  facts_.has_leader = now.has_leader;
  if (facts != *facts_.group.load()) {
    facts_.group.store(std::make_shared<const relay::GroupFacts>(facts));
  }
}

// ---- Commands of the admin port.

bool Process::unpause(const std::string& name) {
  bool is_known = false;
  for (const auto& pool : topology_.plan().pools) {
    if (pool == nullptr || (!name.empty() && pool->name != name)) continue;
    is_known = true;
    queries_.unpause(pool->id);
  }
  return is_known;
}

std::pair<int, std::string> Process::orphans(const std::string& body) {
  if (const std::string why = refusal_for_changes(); !why.empty()) {
    return {409, control::outcome_json({}, "busy", why)};
  }
  return orphan_job_.answer(
      body, {settings_, topology_.map(), topology_.builder(), topology_.shared_plan(),
             topology_.member_status(*membership_).has_leader});
}

void Process::change(const std::string& body, std::function<void(int, std::string)> answer) {
  if (const std::string why = refusal_for_changes(); !why.empty()) {
    return answer(409, control::outcome_json({}, "invalid", why));
  }
  if (alone_ != nullptr && control::needs_cluster(body)) {
    return answer(
        409, control::outcome_json({}, "invalid",
                                   "this proxy is in no cluster: edit its configuration file and "
                                   "run quorate reload. Replicas need a [cluster] and a restart"));
  }
  if (const std::string why = membership_->member_status().outdated; !why.empty()) {
    return answer(409, control::outcome_json({}, "invalid", why));
  }
  if (busy_script_tracker_.allows_locally(body)) {
    control::OperatorCommand allowed;
    allowed.text = "allow the script at this proxy";
    return operator_steps_->carry_out(std::move(allowed), std::move(answer));
  }
  const auto planned = command_of(body);
  if (!planned.ok()) return answer(409, control::outcome_json({}, "invalid", planned.error()));
  const control::OperatorRequest request =
      control::parse_operator_request(body).value_or(control::OperatorRequest{});
  // An adoption exchanges the addresses of servers that the pool has already.
  if (request.skips_check || request.action == "pool adopt")
    return operator_steps_->carry_out(planned.value(), std::move(answer));
  // `backend add` may come before its server starts: that server waits, and takes nobody's place.
  const bool replaces = request.action == "backend replace";
  const auto on_checked = [this, body, answer,
                           replaces](const std::vector<control::ServerCheck::Failure>& failures) {
    auto command = command_of(body);  // the map may have changed during the check
    if (!command.ok()) return answer(409, control::outcome_json({}, "invalid", command.error()));
    for (const control::ServerCheck::Failure& failure : failures) {
      if (failure.is_absent ? replaces : !failure.is_warning) {
        return answer(409, control::outcome_json({}, "invalid",
                                                 "nothing was changed, because " + failure.text +
                                                     " (--skip-check changes it anyway)"));
      }
      command.value().consequences.push_back(
          failure.text + (failure.is_absent ? "; it is not used until it passes" : ""));
    }
    operator_steps_->carry_out(std::move(command).value(), answer);
  };
  server_check_.check(settings_, *membership_, topology_.map(),
                      control::map_after(planned.value(), topology_.map()), on_checked);
}

base::Result<control::OperatorCommand, std::string> Process::command_of(const std::string& body) {
  if (std::string why = refusal_for_changes(); !why.empty()) return base::Failure{std::move(why)};
  auto parsed = control::parse_operator_command(
      body, topology_.map(), quorum_controller_.admission().returned(topology_.map()));
  if (!parsed.ok()) return parsed;
  const control::OperatorCommand& command = parsed.value();
  for (const std::string& why :
       {resolver_.refusal_for(command), refusal_for_removal(command),
        refusal_for_voters(command, topology_.map(), *membership_->connectivity()),
        refusal_for_logins(command, settings_, topology_.map())}) {
    if (!why.empty()) return base::Failure{why};
  }
  return parsed;
}

void Process::order_drill(const std::string& body, std::function<void(int, std::string)> answer) {
  if (const std::string why = refusal_for_changes(); !why.empty()) {
    return answer(409, control::outcome_json({}, "invalid", why));
  }
  drill_api_->take(body, std::move(answer));
}

void Process::apply_settings(config::Settings next) {
  const config::LogSettings old_log = settings_.log;
  if (next.pools.size() > settings_.pools.size()) check_descriptor_limit(next, worker_count_);
  settings_ = std::move(next);
  if (!(settings_.log == old_log) && !common::open_log(settings_.log)) {
    common::log_error("cannot open log file", {{"file", settings_.log.file}});
    settings_.log = old_log;
  }
  memory_monitor_.set_limit(max_memory_of(settings_));
  for (auto& worker : workers_) worker->measure_memory();  // the allowances follow the limit
  discoverer_.set_pools(settings_);
  membership_->define(pool_seeds(settings_));
  membership_->renew_tls(settings_.cluster.tls);
  publish_plan();
  health_checker_.on_reload();
}

// ---- Shutdown.

void Process::on_signal(int number) {
  if (number == SIGUSR2) return begin_upgrade({}, [](int, const std::string&) {});
  if (number == SIGHUP) return reload_on_signal();
  if (phase_ != control::Phase::kServing) return stop("second signal");
  if (predecessor_.is_taking_over()) return stop("signal");
  if (client_transfer_) return leave();
  begin_drain();
}

/// Transfers leadership and slots before the clients leave, so that no command waits for a
/// takeover.
void Process::begin_drain() {
  phase_ = control::Phase::kDraining;
  successor_.give_up("the proxy is shutting down");
  service_.stopping();
  common::log_info("draining", {{"clients", connected_clients(facts_)}});
  handover_->leave([this] { drain_workers(); });
}

void Process::drain_workers() {
  if (phase_ == control::Phase::kStopping || std::exchange(workers_drain_, true)) return;
  listeners_.close_all();
  for (auto& worker : workers_) worker->drain();
  const auto limit = std::chrono::duration_cast<std::chrono::milliseconds>(settings_.drain_timeout);
  uv_timer_start(
      &drain_timer_,
      [](uv_timer_t* timer) { static_cast<Process*>(timer->data)->stop("drain_timeout"); },
      static_cast<uint64_t>(limit.count()), 0);
}

void Process::on_worker_drained() {
  if (++drained_workers_ == workers_.size() && phase_ == control::Phase::kDraining) stop("drained");
}

void Process::stop(std::string_view why) {
  if (phase_ == control::Phase::kStopping) return;
  const bool serving = !workers_.empty();
  phase_ = control::Phase::kStopping;
  if (serving)
    common::log_info("stopping", {{"why", why}, {"clients_cut_off", connected_clients(facts_)}});
  for (auto& worker : workers_) worker->stop();
  for (auto& worker : workers_) worker->join();
  if (handover_) handover_->close();
  if (membership_) membership_->close();
  if (last_map_) last_map_->close();
  health_checker_.close();
  server_check_.close();
  quorum_controller_.close();
  shard_watch_.close();
  if (failover_driver_) failover_driver_->close();
  cache_failover_driver_.close();
  discoverer_.close();
  resolver_.close();
  reload_reader_.close();
  faults_.close();
  if (report_service_) report_service_->close();
  if (admin_) admin_->close();
  const bool is_lent_token = predecessor_.is_taking_over() && admin_socket_ &&
                             admin_socket_->port() == predecessor_.offer().admin_port;
  if (admin_socket_ && !is_lent_token) admin::remove_token(admin_socket_->port());
  predecessor_.close();
  upgrade_channel_.close();
  for (uv_signal_t& signal : signals_) uv_close(reinterpret_cast<uv_handle_t*>(&signal), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&facts_timer_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&drain_timer_), nullptr);
  mailbox_.close();
}

int run(RunOptions options) { return Process(std::move(options)).run(); }

}  // namespace quorate::process
