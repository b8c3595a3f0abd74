#include "proxy/process/reloader.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <set>
#include <system_error>

#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/diff.h"
#include "proxy/config/reload.h"
#include "proxy/control/apply/drift.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/plan/seed.h"

namespace quorate::process {

namespace {

constexpr base::Duration kLongestReloadRead = std::chrono::seconds(3);
constexpr base::Duration kLongestMemberReload = std::chrono::seconds(15);

/// Returns an error text, or nullopt. The log creates its file and the folders above it, so
/// this function creates the first entry that is missing, and removes it again.
std::optional<std::string> problem_with_log_file(const std::string& file) {
  if (file.empty()) return std::nullopt;
  const auto is_missing = [](const std::filesystem::path& path) {
    std::error_code ignored;
    return !std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
  };
  std::filesystem::path entry = file;
  bool works = false;
  if (is_missing(entry)) {
    while (entry.has_parent_path() && is_missing(entry.parent_path())) entry = entry.parent_path();
    works = ::mkdir(entry.c_str(), 0700) == 0 && ::rmdir(entry.c_str()) == 0;
  } else {
    const int fd =
        ::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666);
    works = fd >= 0 && ::close(fd) == 0;
  }
  if (works) return std::nullopt;
  return "cannot open " + file + ": " + std::strerror(errno) + " (log.file)";
}

/// Blocks. The names of `sockets` are not resolved again.
ReloadFiles read_reload_files(const std::string& config_file, const config::Settings& running,
                              const std::vector<common::ListeningSockets::Entry>& sockets,
                              const std::set<std::string>& started_pools) {
  ConfigSources sources;
  ReloadFiles files{load_and_record(config_file, sources)};
  files.sources = std::move(sources);
  if (!files.loaded.ok()) return files;
  const config::Settings& wanted = files.loaded.value().settings;
  if (!(wanted.log == running.log)) files.log_problem = problem_with_log_file(wanted.log.file);
  files.listen_hosts = resolve_new_sockets(wanted, sockets);
  files.first_starts = control::check_first_starts(config::live_settings(running, wanted),
                                                   started_pools, /*may_have_served=*/false);
  for (const config::PoolSettings& pool : wanted.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    if (pool.discovery != config::Discovery::kSentinel || old == nullptr ||
        old->discovery != config::Discovery::kNone) {
      continue;
    }
    for (const config::BackendSettings& seed : pool.backends) {
      const auto found = control::inspect_seed(pool, seed.address).servers.primaries;
      if (found.empty()) continue;
      files.sentinel_primaries[pool.name] = {found[0].address.host, found[0].address.port};
      break;
    }
  }
  return files;
}

/// Refuses a file in which a pool keeps its primary, but begins or ceases to follow Sentinel. No
/// key would be hidden, so `quorate upgrade` may take that file.
std::optional<std::string> refusal_for_sentinel(const ReloadFiles& files,
                                                const config::Settings& running,
                                                const relay::ServingPlan& plan) {
  for (const config::PoolSettings& pool : files.loaded.value().settings.pools) {
    const config::PoolSettings* old = running.find_pool(pool.name);
    const relay::PoolPlan* served = plan.pool_named(pool.name);
    if (old == nullptr || served == nullptr || served->nodes.size() != 1) continue;
    const auto is_primary = [&now = *plan.backends[served->nodes.front()]](const auto& address) {
      return address.host == now.host && address.port == now.port;
    };
    const auto named = files.sentinel_primaries.find(pool.name);
    const bool begins = named != files.sentinel_primaries.end() && is_primary(named->second);
    const bool ceases =
        old->discovery == config::Discovery::kSentinel &&
        pool.discovery == config::Discovery::kNone && pool.ring_nodes().size() == 1 &&
        std::ranges::any_of(pool.backends, is_primary, &config::BackendSettings::address);
    if (!begins && !ceases) continue;
    return "a reload would close the clients of pool " + pool.name +
           ", because its `discovery` changes: run quorate upgrade at each proxy instead";
  }
  return std::nullopt;
}

struct FirstStarts {
  std::string refusal;  ///< of the whole reload
  std::string warnings;
  std::map<std::string, std::string> refused_pools;
};

/// A pool that was refused before, and that the reload does not change, stops no other change.
FirstStarts decide_first_starts(const ReloadFiles& files, const config::Settings& running,
                                bool allows_hidden_keys) {
  FirstStarts result;
  for (const auto& [pool, verdict] : files.first_starts) {
    if (verdict.text.empty()) continue;
    if (!verdict.refuses || (allows_hidden_keys && !verdict.is_of_roles)) {
      result.warnings += "warning: pool " + pool + ": " + verdict.text + "\n";
      continue;
    }
    std::string text = base::text_of(base::ErrorKind::kDoesNotStart, {pool, verdict.text});
    if (!verdict.is_of_roles)
      text += ". Correct the file; --allow-hidden-keys starts the pool anyway";
    const auto is_of_pool = [path = "pool." + pool + "."](const config::Change& change) {
      return (change.path + ".").starts_with(path);
    };
    const config::Settings next = config::live_settings(running, files.loaded.value().settings);
    if (std::ranges::any_of(config::diff(running, next), is_of_pool)) {
      result.refusal = std::move(text);
    } else {
      result.warnings += "warning: " + text + "\n";
      result.refused_pools[pool] = verdict.text;
    }
  }
  return result;
}

/// Returns a line for each difference between the file and the cluster.
std::string cluster_warnings(const config::Settings& next, const cluster::ClusterMap& map,
                             const std::map<std::string, std::string>& refused_pools) {
  if (!map.cluster) return {};
  std::string text;
  config::Settings known = next;
  std::erase_if(known.pools, [&](const config::PoolSettings& pool) {
    if (refused_pools.contains(pool.name)) return true;
    const bool proposes = next.cluster.may_vote() && pool.discovery == config::Discovery::kNone &&
                          map.find_pool(pool.name) == nullptr &&
                          !control::wait_for_version(next, pool.name, map);
    if (proposes)
      text += "note: pool " + pool.name +
              " serves when the cluster has created it; see quorate status\n";
    return proposes;
  });
  for (const std::string& difference : control::file_warnings(known, map)) {
    text += "warning: " + difference + "\n";
  }
  for (const auto& [serial, pool] : map.pools) {
    if (!next.cluster.grouped() || next.find_pool(pool.spec.name) != nullptr) continue;
    text += "note: the cluster still has pool " + pool.spec.name +
            "; when no file has it, run quorate pool remove -p " + pool.spec.name + "\n";
  }
  return text;
}

}  // namespace

void Reloader::reload(admin::ReloadRequest request, Answer answer) {
  waiting_.push_back({request, std::move(answer)});
  read();
}

void Reloader::preview(OnPreview on_preview, Answer on_refusal) {
  waiting_.push_back({{.is_dry_run = true, .allows_hidden_keys = true},
                      std::move(on_refusal),
                      std::move(on_preview)});
  read();
}

void Reloader::on_signal() {
  if (upgrader_.postpones_reload()) {
    common::open_log(settings_.log);
    return;
  }
  has_signal_ = true;
  read();
}

void Reloader::on_tick(const control::Tick& tick) {
  for (const auto& one : std::vector(member_reloads_)) one->on_time(tick.now);
  std::erase_if(member_reloads_, std::mem_fn(&MemberReloads::has_ended));
  if (waiting_.empty() || tick.now - read_began_ < kLongestReloadRead) return;
  admin::ReloadReply refusal;
  refusal.diagnostics = "error: an earlier reload still waits for " + config_file_ +
                        ", or for a file or a host that it names\n";
  for (const Request& request : std::exchange(waiting_, {})) request.answer(refusal);
}

/// A request never uses a read that has begun before it, because the file may have changed since.
void Reloader::read() {
  if (thread_.is_running() || (waiting_.empty() && !has_signal_)) return;
  const bool has_signal = std::exchange(has_signal_, false);
  const auto is_dry_run = [](const Request& request) { return request.flags.is_dry_run; };
  const bool may_change = has_signal || !std::ranges::all_of(waiting_, is_dry_run);
  if (may_change) service_.reloading();
  read_began_ = common::monotonic_now();
  const auto done = [this, has_signal, may_change,
                     requests = std::exchange(waiting_, {})](const ReloadFiles& files) {
    if (has_signal && !upgrader_.postpones_reload()) {
      const admin::ReloadReply outcome = try_reload(files, {});
      common::print_error_output(outcome.diagnostics);
      has_refused_signal_ = !outcome.ok;
      upcalls_.on_signal_outcome(outcome);
    }
    for (const Request& request : requests) answer_request(files, request);
    if (may_change) service_.reloaded();
    read();
  };
  const bool has_begun =
      thread_.run([file = config_file_, running = settings_, has_signal, sockets = sockets_.list(),
                   started = topology_.started_pools(), done] {
        if (has_signal) common::open_log(running.log);
        return [files = read_reload_files(file, running, sockets, started), done] { done(files); };
      });
  if (!has_begun) done({config::unreadable_file(config_file_, "the system has no thread left")});
}

void Reloader::answer_request(const ReloadFiles& files, const Request& request) {
  const admin::ReloadRequest& flags = request.flags;
  const uint64_t file_hash = hash_of_file(files.sources.text);
  const bool has_own_name = files.loaded.ok() && !files.loaded.value().is_shared;
  if (flags.file_hash != 0 && (flags.file_hash != file_hash || has_own_name)) {
    return request.answer(
        {.diagnostics = "its " + config_file_ + " differs; copy the file to each host first"});
  }
  admin::ReloadReply outcome = try_reload(files, flags);
  if (outcome.ok && request.on_preview) {
    config::Settings next = config::live_settings(settings_, files.loaded.value().settings);
    control::keep_leaving_entries(settings_, topology_.map(), next);
    return request.on_preview(&next);
  }
  Answer answer = request.answer;
  if (outcome.ok && flags.includes_members && files.loaded.value().is_shared) {
    answer = [this, answer, cluster = files.loaded.value().settings.cluster,
              asked = member::MemberReload{file_hash, flags.is_dry_run, flags.allows_hidden_keys,
                                           flags.force}](admin::ReloadReply own) {
      const auto others = std::make_shared<MemberReloads>(
          std::move(own), common::monotonic_now() + kLongestMemberReload, answer);
      member_reloads_.push_back(others);
      others->ask(membership_.get(), cluster, asked);
    };
  }
  if (!outcome.ok || flags.is_dry_run) return answer(std::move(outcome));
  queries_.gather_counters(
      [outcome = std::move(outcome), answer](const auto&) { answer(outcome); });
}

std::optional<std::string> Reloader::renew(ConfigSources renewed) {
  if (phase_ != control::Phase::kServing) return "this process is stopping";
  if (auto why = upgrader_.refusal_for_changes()) return why;
  config::Settings next = config::live_settings(settings_, renewed.settings);
  control::keep_leaving_entries(settings_, topology_.map(), next);
  if (auto why = listeners_.prepare(next, facts_.workers, false)) {
    listeners_.abandon();
    return why;
  }
  listeners_.commit();
  upcalls_.apply_settings(std::move(next), topology_.refused_pools());
  admin_port_.commit();
  for (const config::Change& change : config::diff(sources_->settings, renewed.settings)) {
    common::log_info("renewed", {{"change", change.text()}});
  }
  set_sources(std::move(renewed));
  return std::nullopt;
}

admin::ReloadReply Reloader::try_reload(const ReloadFiles& files, admin::ReloadRequest flags) {
  const bool is_dry_run = flags.is_dry_run;
  admin::ReloadReply outcome;
  const config::LoadResult& loaded = files.loaded;
  if (!loaded.ok()) {
    outcome.diagnostics = config::render(loaded.error(), config::Colour::kNever);
    if (is_dry_run) return outcome;
    for (const config::Diagnostic& one : loaded.error()) {
      common::log_error("configuration", {{"line", one.line}, {"problem", one.message}});
    }
    common::log_error("reload refused, the old configuration stays",
                      {{"file", config_file_}, {"errors", loaded.error().size()}});
    return outcome;
  }
  outcome.diagnostics = config::render(loaded.value().warnings, config::Colour::kNever);
  const config::Settings& wanted = loaded.value().settings;
  config::Settings next = config::live_settings(settings_, wanted);
  control::keep_leaving_entries(settings_, topology_.map(), next);
  if (next.cluster.tls && next.cluster.tls.profile != wanted.cluster.tls.profile) {
    outcome.diagnostics += "warning: the peer port keeps its certificates until a restart\n";
  }

  auto why = control::refusal_for_discovery(settings_, wanted, topology_.map());
  if (!why) why = control::refusal_for_reload(settings_, wanted, topology_.map());
  if (!why) why = refusal_for_sentinel(files, settings_, topology_.plan());
  if (!why) why = control::refusal_for_policies(settings_, wanted, flags.force || is_dry_run);
  std::vector<std::string> lines;
  if (!why) lines = control::reload_lines(settings_, wanted, topology_.map());
  if (!why && !flags.allows_hidden_keys && !is_dry_run)
    why = control::refusal_for_hidden_keys(lines);
  if (auto upgrading = upgrader_.refusal_for_changes()) why = std::move(*upgrading);
  if (phase_ != control::Phase::kServing) why = "this process is stopping";
  if (!topology_.registry().has_room_for(next)) {
    why = "too many removed pools still have clients; try again after drain_timeout";
  }
  if (!why) why = files.log_problem;
  FirstStarts first_starts = decide_first_starts(files, settings_, flags.allows_hidden_keys);
  outcome.diagnostics += first_starts.warnings;
  if (!why && !first_starts.refusal.empty()) why = first_starts.refusal;
  if (!why && !files.listen_hosts) why = files.listen_hosts.error();
  if (!why) sockets_.set_resolved(files.listen_hosts.value());
  if (!why) why = listeners_.prepare(next, facts_.workers, is_dry_run);
  if (!why) why = admin_port_.prepare(next.admin, is_dry_run);
  outcome.ok = !why;
  if (outcome.ok) outcome.changes = std::move(lines);
  if (!outcome.ok || is_dry_run) {
    listeners_.abandon();
    admin_port_.abandon();
    outcome.diagnostics +=
        outcome.ok ? (next.cluster.grouped()
                          ? cluster_warnings(next, topology_.map(), first_starts.refused_pools)
                          : "")
                   : "error: " + *why + "\n";
    if (!is_dry_run)
      common::log_error("reload refused, the old configuration stays", {{"why", *why}});
    return outcome;
  }

  for (const std::string& line : outcome.changes) common::log_info("reload", {{"change", line}});
  listeners_.commit();
  upcalls_.apply_settings(std::move(next), std::move(first_starts.refused_pools));
  admin_port_.commit();
  set_sources(files.sources);
  for (const auto& [pool, verdict] : files.first_starts)
    late_checker_.watch(pool, verdict.unchecked);
  outcome.diagnostics += cluster_warnings(settings_, topology_.map(), topology_.refused_pools());
  upcalls_.renew_ready_file();
  common::log_info("reloaded", {{"changes", outcome.changes.size()}});
  return outcome;
}

}  // namespace quorate::process
