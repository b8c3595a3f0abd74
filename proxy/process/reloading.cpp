// The reload of the configuration, a part of Process. Everything that can fail comes first: the
// file, the refusals, the new sockets. After that the reload cannot be refused any more.
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "proxy/admin/tls_note.h"
#include "proxy/admin/token.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/diff.h"
#include "proxy/config/reload.h"
#include "proxy/config/text_of.h"
#include "proxy/control/plan/seed.h"
#include "proxy/process/process.h"

namespace quorate::process {

namespace {

constexpr base::Duration kLongestReloadRead = std::chrono::seconds(3);

std::vector<std::string> reload_lines(const config::Settings& running,
                                      const config::Settings& wanted) {
  std::vector<std::string> lines;
  for (const config::Change& change : config::diff(running, wanted)) {
    // In a cluster the agreed settings apply, not the file. A warning names a difference.
    const bool is_agreed = change.moves_keys || (change.reload == config::Reload::kAgreed &&
                                                 change.path.starts_with("pool."));
    if (!is_agreed || !running.cluster.grouped()) lines.push_back(config::render(change));
  }
  return lines;
}

}  // namespace

void Process::reload(bool is_dry_run, std::function<void(admin::ReloadOutcome)> answer) {
  waiting_reloads_.push_back({is_dry_run, std::move(answer)});
  read_for_reloads();
}

/// Runs at each tick, so no order waits for long behind a read that hangs.
void Process::refuse_blocked_reloads() {
  if (waiting_reloads_.empty() || common::monotonic_now() - reload_began_ < kLongestReloadRead)
    return;
  admin::ReloadOutcome refusal;
  refusal.diagnostics = "error: an earlier reload still waits for " + options_.config_file +
                        ", or for a file or a host that it names\n";
  for (const ReloadRequest& order : std::exchange(waiting_reloads_, {})) order.answer(refusal);
}

void Process::reload_on_signal() {
  if (postpones_reload()) {
    common::open_log(settings_.log);
    return;
  }
  has_reload_signal_ = true;
  read_for_reloads();
}

bool Process::postpones_reload() {
  if (!successor_.is_starting()) return false;
  has_postponed_reload_ = true;
  common::log_info("the reload waits for the upgrade");
  return true;
}

/// An order never uses a read that has begun before it, because the file may have changed since.
void Process::read_for_reloads() {
  if (reload_reader_.is_reading() || (waiting_reloads_.empty() && !has_reload_signal_)) return;
  const bool has_signal = std::exchange(has_reload_signal_, false);
  if (has_signal || !std::ranges::all_of(waiting_reloads_, &ReloadRequest::is_dry_run)) {
    reloading_.emplace(service_);
  }
  reload_began_ = common::monotonic_now();
  reload_reader_.read(
      options_.config_file, settings_.log, has_signal, sockets_.list(),
      [this, has_signal, orders = std::exchange(waiting_reloads_, {})](const ReloadFiles& files) {
        if (has_signal && !postpones_reload()) {
          common::print_error_output(try_reload(files, false).diagnostics);
        }
        for (const ReloadRequest& order : orders) answer_reload(files, order);
        reloading_.reset();
        read_for_reloads();
      });
}

void Process::answer_reload(const ReloadFiles& files, const ReloadRequest& order) {
  admin::ReloadOutcome outcome = try_reload(files, order.is_dry_run);
  if (!outcome.ok || order.is_dry_run) return order.answer(std::move(outcome));
  queries_.gather_counters(
      [outcome = std::move(outcome), answer = order.answer](const auto&) { answer(outcome); });
}

admin::ReloadOutcome Process::try_reload(const ReloadFiles& files, bool is_dry_run) {
  admin::ReloadOutcome outcome;
  const config::LoadResult& loaded = files.loaded;
  if (!loaded.ok()) {
    outcome.diagnostics = config::render(loaded.error(), config::Colour::kNever);
    if (is_dry_run) return outcome;
    for (const config::Diagnostic& one : loaded.error()) {
      common::log_error("configuration", {{"line", one.line}, {"problem", one.message}});
    }
    common::log_error("reload refused, the old configuration stays",
                      {{"file", options_.config_file}, {"errors", loaded.error().size()}});
    return outcome;
  }
  outcome.diagnostics = config::render(loaded.value().warnings, config::Colour::kNever);
  const config::Settings& wanted = loaded.value().settings;
  config::Settings next = config::live_settings(settings_, wanted);
  if (next.cluster.tls && next.cluster.tls.profile != wanted.cluster.tls.profile) {
    outcome.diagnostics += "warning: the peer port keeps its certificates until a restart\n";
  }
  const config::AdminSettings former_admin = settings_.admin;
  const bool moves_admin =
      config::text_of(next.admin.listen) != config::text_of(former_admin.listen);
  const common::ListeningSocket* admin_socket = nullptr;

  std::string why = control::refusal_for_reload(settings_, wanted, topology_.map());
  if (std::string upgrading = refusal_for_changes(); !upgrading.empty()) why = std::move(upgrading);
  if (phase_ != control::Phase::kServing) why = "this process is stopping";
  if (!topology_.registry().has_room_for(next)) {
    why = "too many removed pools still have clients; try again after drain_timeout";
  }
  if (why.empty()) why = files.log_problem;
  if (why.empty() && !files.listen_hosts) why = files.listen_hosts.error();
  if (why.empty()) sockets_.set_resolved(files.listen_hosts.value());
  if (why.empty()) why = listeners_.prepare(next, worker_count_, is_dry_run);
  if (why.empty() && moves_admin) why = open_admin(next.admin, is_dry_run, admin_socket);
  outcome.ok = why.empty();
  if (outcome.ok) outcome.changes = reload_lines(settings_, wanted);
  if (!outcome.ok || is_dry_run) {
    listeners_.abandon();
    if (admin_socket != nullptr) sockets_.close(admin_spec(next.admin).key);
    outcome.diagnostics +=
        outcome.ok ? (alone_ == nullptr ? cluster_warnings(next) : "") : "error: " + why + "\n";
    if (!is_dry_run)
      common::log_error("reload refused, the old configuration stays", {{"why", why}});
    return outcome;
  }

  for (const std::string& line : outcome.changes) common::log_info("reload", {{"change", line}});
  listeners_.commit();
  apply_settings(std::move(next));
  if (moves_admin) move_admin(former_admin, admin_socket);
  if (!moves_admin && admin_socket_ != nullptr) apply_admin_tls();
  outcome.diagnostics += cluster_warnings(settings_);
  if (const std::string problem = write_addresses(); !problem.empty()) {
    common::log_warn("cannot write the ready file",
                     {{"file", options_.ready_file}, {"why", problem}});
  }
  common::log_info("reloaded", {{"changes", outcome.changes.size()}});
  return outcome;
}

/// Sets `socket` if it has opened one, also if a later step fails.
std::string Process::open_admin(const config::AdminSettings& next, bool is_dry_run,
                                const common::ListeningSocket*& socket) {
  if (!next.listen) return {};
  common::ListenSpec spec = admin_spec(next);
  if (admin_socket_ != nullptr) spec.leaving = {admin_spec(settings_.admin).key};
  int error = EADDRINUSE;
  if (!sockets_.is_open(spec.key)) {
    const auto opened = sockets_.open(spec, 1);
    if (!opened.ok()) return opened.error() + " (admin.listen)";
    socket = opened.value();
    // The server sets the real backlog.
    error = is_dry_run || socket->is_replacement() ? 0 : socket->listen(1);
  }
  if (error == 0) return {};
  return "cannot listen on " + spec.text + ": " + std::strerror(error) + " (admin.listen)";
}

void Process::apply_admin_tls() {
  admin_->set_tls(settings_.admin.tls);
  const std::string why =
      admin::leave_tls_note(admin_socket_->port(), settings_, options_.config_file);
  if (!why.empty()) {
    common::log_warn("commands will need --cacert for the admin port", {{"why", why}});
  }
}

/// `socket` is nullptr if the admin port is turned off. Open connections stay in any case.
void Process::move_admin(const config::AdminSettings& former,
                         const common::ListeningSocket* socket) {
  if (admin_socket_ != nullptr) {
    admin_->stop_listening();
    admin::remove_token(admin_socket_->port());
    sockets_.close(admin_spec(former).key);
  }
  admin_socket_ = socket;
  incident_tracker_.set_admin_port(socket != nullptr ? socket->port() : 0);
  if (socket == nullptr) return;
  if (const int status = serve_admin(); status != 0) {
    common::log_error("cannot listen", {{"address", admin_spec(settings_.admin).text},
                                        {"why", uv_strerror(status)}});
  }
}

/// Returns a line for each difference between the file and the cluster.
std::string Process::cluster_warnings(const config::Settings& next) const {
  const cluster::ClusterMap& map = topology_.map();
  if (!map.cluster) return {};
  std::string text;
  config::Settings known = next;
  std::erase_if(known.pools, [&](const config::PoolSettings& pool) {
    const bool proposes = alone_ == nullptr && next.cluster.role != config::MemberRole::kObserver &&
                          pool.discovery == config::Discovery::kNone &&
                          map.find_pool(pool.name) == nullptr &&
                          control::wait_for_version(next, pool.name, map).empty();
    if (proposes)
      text += "note: pool " + pool.name +
              " serves when the cluster has created it; see quorate status\n";
    return proposes;
  });
  for (const std::string& difference : control::differences(known, map)) {
    text += "warning: " + difference + "\n";
  }
  for (const auto& [serial, pool] : map.pools) {
    if (alone_ != nullptr ||
        std::ranges::count(next.pools, pool.rules.name, &config::PoolSettings::name) != 0)
      continue;
    text += "note: the cluster still has pool " + pool.rules.name +
            "; when no file has it, run quorate pool remove -p " + pool.rules.name + "\n";
  }
  return text;
}

/// Returns why `command` must not remove a pool, or an empty text. A pool that is created anew
/// cannot use the keys of its servers if they have versions.
std::string Process::refusal_for_removal(const control::OperatorCommand& command) const {
  const std::string& name = command.removed_pool;
  if (name.empty()) return {};
  if (std::ranges::count(settings_.pools, name, &config::PoolSettings::name) != 0) {
    return "this proxy still serves pool " + name +
           ": delete the pool from the file of each proxy, and run quorate reload first";
  }
  if (!topology_.map().find_pool(name)->rules.is_quorum()) return {};
  const auto plan = topology_.plan_for_workers();
  const bool has_clients = std::ranges::any_of(plan->pools, [&](const auto& pool) {
    return pool != nullptr && pool->name == name && facts_.pool_clients[pool->id].load() != 0;
  });
  if (!has_clients) return {};
  return "pool " + name + " still has clients at this proxy; try again after drain_timeout";
}

void Process::forget_removed_pools(const relay::ServingPlan& former) {
  const auto& served = topology_.plan().pools;
  for (const auto& pool : former.pools) {
    if (pool == nullptr || (pool->id < served.size() && served[pool->id] != nullptr)) continue;
    health_checker_.forget(pool->id);
    stats_.forget(*pool);
    common::log_info("pool closes",
                     {{"pool", pool->name}, {"clients", facts_.pool_clients[pool->id].load()}});
  }
}

void Process::on_exit_finished(relay::FinishedExit exit) {
  if (phase_ == control::Phase::kStopping ||
      !topology_.registry().on_exit_finished(exit.pool, exit.exit, worker_count_))
    return;
  common::log_info("pool removed",
                   {{"pool", topology_.plan_for_workers()->pools[exit.pool]->name}});
  facts_.scripts.flush(exit.pool);
  queries_.forget_pause(exit.pool);
  publish_plan();
}

}  // namespace quorate::process
