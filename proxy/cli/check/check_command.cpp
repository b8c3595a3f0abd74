#include "proxy/cli/check/check_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <ostream>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "backends/redis/requirements.h"
#include "backends/wire/resp_tree.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "consensus/failover/managed_servers.h"
#include "proxy/cli/table.h"
#include "proxy/client/blocking_client.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/load.h"
#include "proxy/config/login.h"
#include "proxy/config/print.h"
#include "proxy/config/utf8.h"
#include "proxy/control/discovery/io/lookup.h"
#include "proxy/control/inspection/io/first_start.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/persistence/power_failure_cost.h"
#include "proxy/control/plan/seed.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::cli {
namespace {

using control::Inspection;
using control::RedisRole;

constexpr size_t kMaxThreads = 16;

void report(const std::vector<config::Diagnostic>& diagnostics, const CheckOptions& options,
            std::ostream& err) {
  if (diagnostics.empty()) return;
  err << config::render(diagnostics, options.colour);
  const auto errors = static_cast<size_t>(
      std::ranges::count(diagnostics, config::Severity::kError, &config::Diagnostic::severity));
  const size_t warnings = diagnostics.size() - errors;
  std::string counts;
  if (errors > 0) counts = base::counted(errors, "error");
  if (warnings > 0) counts += (counts.empty() ? "" : ", ") + base::counted(warnings, "warning");
  err << options.file << ": " << counts << "\n";
}

std::string verdict(const config::Settings& settings) {
  size_t backends = 0;
  for (const config::PoolSettings& pool : settings.pools) backends += pool.backends.size();
  return "valid, " + base::counted(settings.pools.size(), "pool") + ", " +
         base::counted(backends, "backend");
}

/// Writes a note for each pool whose servers cannot notice that a script uses another server's key.
void note_scripts(const config::Settings& settings, const CheckOptions& options, std::ostream& to) {
  for (const config::PoolSettings& pool : settings.pools) {
    const auto sharing = std::ranges::count(pool.ring_nodes(), true, &ring::RingNode::on_ring);
    if (pool.protocol != config::Protocol::kRedis || pool.discovery != config::Discovery::kNone ||
        pool.is_quorum() || (sharing < 2 && pool.resolve != config::Resolve::kAll)) {
      continue;
    }
    to << options.file << ": note: [pool." << pool.name
       << "] has several backends: a script or function must name its "
       << (pool.placement_spec().shards_all_keys() ? "" : "sharded ")
       << "keys in KEYS, or give them the same hash tag. "
       << (pool.limits.check_script_keys
               ? "Its call on another key fails."
               : "Another key is read and written on the wrong backend, without an error.")
       << " See the metric quorate_scripts_with_undeclared_keys_total.\n";
  }
}

/// Writes a note for each pool whose min_copies depends on its age, which only the cluster knows.
void note_min_copies(const config::Settings& settings, const CheckOptions& options,
                     std::ostream& to) {
  for (const config::PoolSettings& pool : settings.pools) {
    if (pool.min_copies != 0 ||
        !control::seed_of(pool, settings.cluster).spec.has_keys_with(config::Consistency::kAll)) {
      continue;
    }
    std::map<std::string_view, size_t> servers;
    const auto is_third = [&](const auto& backend) { return ++servers[backend.shard_name()] == 3; };
    if (std::ranges::none_of(pool.backends, is_third)) continue;
    to << options.file << ": note: [pool." << pool.name
       << "] does not set min_copies. So its shards of three or more servers need 2 copies for a "
          "write; but a pool from release 0.3.0 keeps 1, and quorate status then warns of that.\n";
  }
}

// ---- --online

struct BackendCheck {
  const config::PoolSettings* pool = nullptr;
  config::BackendSettings backend;
  std::optional<RedisRole> named_as;  ///< set if a seed has named this server
  Inspection found;
  std::optional<cluster::Persistence> persistence{};  ///< set if the server has keys of the pool
  std::optional<std::string> forbidden_save{};  ///< the command that would make the server save
};

/// Adds a check for each address of the entry, or one check that has already failed.
void add_addresses(const config::PoolSettings& pool, const config::BackendSettings& entry,
                   std::vector<BackendCheck>& checks) {
  control::NameHistory history;
  history.on_lookup(control::look_up(entry.address.host));
  if (history.problem()) checks.push_back({&pool, entry, {}, {.problem = *history.problem()}});
  for (const std::string& ip : history.addresses()) {
    config::BackendSettings backend = config::backend_at(entry, ip);
    const bool is_withheld = config::login_for(pool, backend.address, backend.name).withheld;
    checks.push_back({&pool,
                      std::move(backend),
                      {},
                      {.problem = is_withheld ? "is not in password_hosts" : ""}});
  }
}

std::vector<BackendCheck> checks_of(const config::Settings& settings) {
  std::vector<BackendCheck> checks;
  for (const config::PoolSettings& pool : settings.pools) {
    for (const config::BackendSettings& backend : pool.backends) {
      if (config::is_expanded(pool, backend)) {
        add_addresses(pool, backend, checks);
      } else {
        checks.push_back({&pool, backend, {}, {}});
      }
    }
  }
  return checks;
}

/// Returns the servers that the pools would discover through their seeds, without duplicates.
std::vector<BackendCheck> checks_behind(const std::vector<BackendCheck>& seeds) {
  std::set<std::pair<std::string, std::string>> known;
  for (const BackendCheck& seed : seeds)
    known.emplace(seed.pool->name, seed.backend.address.text());
  std::vector<BackendCheck> checks;
  for (const BackendCheck& seed : seeds) {
    const config::PoolSettings& pool = *seed.pool;
    const auto add = [&](const control::ServerAddress& address, RedisRole role) {
      if (!known.emplace(pool.name, address.text()).second) return;
      const auto backend =
          control::discovered_backend(pool, {.host = address.host, .port = address.port});
      const bool is_cluster = pool.discovery == config::Discovery::kCluster;
      checks.push_back({&pool, backend, is_cluster ? RedisRole::kClusterNode : role, {}});
    };
    for (const control::FoundPrimary& primary : seed.found.servers.primaries) {
      add(primary.address, RedisRole::kPrimary);
      if (pool.reads != config::Reads::kReplica) continue;
      for (const auto& replica : primary.replicas) add(replica, RedisRole::kReplica);
    }
  }
  return checks;
}

/// With `is_observer`, nothing needs an administrative command: only voters manage the servers.
Inspection inspect(const BackendCheck& check, bool is_observer) {
  const config::PoolSettings& pool = *check.pool;
  if (pool.discovery != config::Discovery::kNone && !check.named_as) {
    return control::inspect_seed(pool, check.backend.address);
  }
  if (check.named_as ||
      (is_observer && pool.has_shards() && pool.protocol == config::Protocol::kRedis)) {
    Inspection found =
        control::inspect_redis(check.backend, check.named_as.value_or(RedisRole::kShardServer),
                               pool.limits.connect_timeout);
    control::inspect_for_lists(pool, check.backend, found);
    return found;
  }
  Inspection found = control::inspect_server(pool, check.backend);
  if (found.ok()) found.problem = found.warning().value_or("");
  return found;
}

/// Notes that the cluster lowers the server's min-replicas-to-write, unless min_copies replaces it.
void note_min_replicas(BackendCheck& check, size_t servers, size_t smallest_shard) {
  const config::PoolSettings& pool = *check.pool;
  const failover::ServerState& seen = *check.found.shard.seen;
  const uint32_t replicas = seen.settings.limits.min_replicas;
  const bool waits = pool.consistency == config::Consistency::kAll;
  const uint32_t by_default = servers >= 3 ? 2 : 1;
  const uint32_t copies = !waits ? 1 : pool.min_copies != 0 ? pool.min_copies : by_default;
  const bool is_clusters_own =
      failover::refuses_writes(seen) || (pool.bounded_loss && replicas == 1);
  if (!has_shard_replicas(pool.consistency) || replicas < copies || is_clusters_own ||
      seen.settings.limits.max_lag_s == 0) {
    return;
  }
  if (!check.found.note.empty()) check.found.note += "; it ";
  check.found.note += control::note_on_min_replicas(replicas, waits, smallest_shard);
}

void compare_shards(std::vector<BackendCheck>& checks) {
  std::map<std::pair<std::string_view, std::string_view>, std::vector<Inspection*>> shards;
  for (BackendCheck& check : checks) {
    if (check.pool->protocol != config::Protocol::kRedis || !check.pool->has_shards()) continue;
    shards[{check.pool->name, check.backend.shard_name()}].push_back(&check.found);
  }
  std::map<std::string_view, size_t> smallest;  // by pool
  for (const auto& [name, servers] : shards) {
    compare_servers_of_shard(servers);
    size_t& fewest = smallest.try_emplace(name.first, servers.size()).first->second;
    fewest = std::min(fewest, servers.size());
  }
  for (BackendCheck& check : checks) {
    if (!check.found.shard.seen) continue;
    note_min_replicas(check, shards.at({check.pool->name, check.backend.shard_name()}).size(),
                      smallest.at(check.pool->name));
  }
}

/// Returns the command by which the cluster makes the server save, if the server forbids it. The
/// command is only queued in a transaction, which ends with the connection.
std::optional<std::string> forbidden_save_of(const BackendCheck& check) {
  const cluster::Persistence persistence = check.persistence.value_or(cluster::Persistence::kNone);
  if (!has_files(persistence) || persistence == cluster::Persistence::kAlways ||
      check.pool->discovery != config::Discovery::kNone) {
    return std::nullopt;
  }
  auto server =
      client::log_in(check.backend, check.pool->protocol, check.pool->limits.connect_timeout);
  if (!server.ok() || redis::refusal_of_trial(server.exchange(redis::kBeginTrial)))
    return std::nullopt;
  std::string command = has_log(persistence) ? "BGREWRITEAOF" : "BGSAVE";
  const std::string reply = server.exchange(wire::encode_command({command}));
  if (wire::is_error(reply, "NOPERM") || wire::is_error(reply, "ERR unknown")) return command;
  return std::nullopt;
}

// Inspects several backends at a time, so that their timeouts overlap.
void inspect_all(std::vector<BackendCheck>& checks, bool is_observer) {
  std::atomic<size_t> next{0};
  const auto work = [&] {
    for (size_t i = next++; i < checks.size(); i = next++) {
      if (!checks[i].found.ok()) continue;
      checks[i].found = inspect(checks[i], is_observer);
      add_advice_on_tls(checks[i].backend.address, checks[i].pool->limits.connect_timeout,
                        checks[i].found);
      if (is_observer) continue;
      if (checks[i].found.ok() && checks[i].found.role != "sentinel")
        checks[i].persistence = control::inspect_persistence(*checks[i].pool, checks[i].backend);
      checks[i].forbidden_save = forbidden_save_of(checks[i]);
    }
  };
  std::vector<std::jthread> threads;
  for (size_t i = 0; i < std::min(kMaxThreads, checks.size()); ++i) threads.emplace_back(work);
}

using Row = std::vector<std::string>;

// Text from a server goes to a terminal, so control characters are replaced.
Row row_of(const BackendCheck& check) {
  const bool hidden = check.backend.secrets.contains("address");
  return {check.pool->name,
          hidden ? "(secret)" : config::printable(check.backend.address.text()),
          cell_of(config::printable(check.found.version)),
          cell_of(config::printable(check.found.role)),
          cell_of(config::printable(check.found.eviction_policy)),
          check.found.ok() ? "ok" : config::printable(check.found.problem)};
}

void note_power_failure(const config::PoolSettings& pool, const std::vector<BackendCheck>& checks,
                        const CheckOptions& options, std::ostream& err) {
  std::vector<control::Copy> copies;
  for (const BackendCheck& check : checks) {
    if (check.pool == &pool && check.persistence)
      copies.push_back({check.backend.shard_name(), *check.persistence});
  }
  err << options.file << ": note: "
      << control::power_failure_cost(pool.name, pool.protocol, pool.consistency,
                                     pool.prefix_rules(), copies)
      << "\n";
}

/// Compares the servers that answer; the table tells of the others.
void warn_of_differences(const config::Settings& settings, const config::PoolSettings& pool,
                         const std::vector<BackendCheck>& checks, const CheckOptions& options,
                         std::ostream& err) {
  std::vector<config::BackendSettings> servers;
  for (const BackendCheck& check : checks) {
    if (check.pool != &pool || check.found.version.empty()) continue;
    if (pool.discovery == config::Discovery::kNone) {
      servers.push_back(check.backend);
    } else if (servers.empty()) {
      servers = control::discovered_backends(pool, check.found.servers);
    }
  }
  const auto configs = control::inspect_configs(pool, servers, pool.limits.connect_timeout);
  for (const std::string& line : control::judge_servers(configs, settings, pool, false).warnings) {
    err << options.file << ": warning: pool " << pool.name << ": " << config::printable(line)
        << "\n";
  }
}

int check_online(const config::Settings& settings, const CheckOptions& options, std::ostream& out,
                 std::ostream& err) {
  std::vector<BackendCheck> checks = checks_of(settings);
  const bool is_observer = settings.cluster.role == config::MemberRole::kObserver;
  inspect_all(checks, is_observer);
  if (!is_observer) compare_shards(checks);
  std::vector<BackendCheck> named = checks_behind(checks);
  inspect_all(named, is_observer);
  checks.insert(checks.end(), named.begin(), named.end());
  const bool has_tls = std::ranges::any_of(checks, [](const BackendCheck& check) {
    return static_cast<bool>(check.backend.address.tls);
  });
  Row heading = {"POOL", "BACKEND", "VERSION", "ROLE", "EVICTION", "STATE"};
  if (has_tls) heading.insert(heading.end() - 1, "TLS");
  Table table(std::move(heading));
  for (const BackendCheck& check : checks) {
    Row row = row_of(check);
    if (!check.found.note.empty()) {
      err << options.file << ": note: " << row[1] << " " << config::printable(check.found.note)
          << "\n";
    }
    if (check.forbidden_save) {
      err << options.file << ": warning: " << row[1] << " has persistence, but forbids "
          << *check.forbidden_save
          << "; a removal, a repair or a key rotation would wait for its save\n";
    }
    // Programs find the state in the sixth field, with or without TLS.
    if (has_tls)
      row.insert(row.end() - (options.table ? 1 : 0), control::tls_text(check.found.peer));
    table.add(std::move(row));
  }
  table.write(options.table ? OutputForm::kTable : OutputForm::kLines, out);
  const bool is_ok = std::ranges::all_of(checks, &Inspection::ok, &BackendCheck::found);
  if (is_observer) {
    err << options.file << ": note: for the settings of the servers, check the file of a voter\n";
    return is_ok ? kExitOk : kExitFailed;
  }
  for (const config::PoolSettings& pool : settings.pools)
    warn_of_differences(settings, pool, checks, options, err);
  if (!is_ok) return kExitFailed;
  for (const auto& [pool, found] : control::check_first_starts(settings, {}, false)) {
    if (found.text.empty()) continue;
    err << options.file << ": warning: if pool " << pool << " is new, " << found.text << "\n";
  }
  for (const auto& [pool, found] : control::check_db_zero(settings)) {
    if (found.has_keys)
      err << options.file << ": note: in pool " << pool << ", " << found.text << "\n";
  }
  for (const config::PoolSettings& pool : settings.pools) {
    note_power_failure(pool, checks, options, err);
    if (!settings.cluster.grouped() || pool.discovery != config::Discovery::kNone ||
        !pool.policies().of_any_key("").encrypts()) {
      continue;
    }
    err << options.file << ": note: if the cluster does not encrypt the encrypt_prefixes of pool "
        << pool.name << " yet, a proxy that starts refuses their writes; quorate diff shows that\n";
  }
  return kExitOk;
}

}  // namespace

int run_check(const CheckOptions& options, std::ostream& out, std::ostream& err) {
  if (options.file.empty()) {
    err << "quorate check: no configuration file was given\n";
    return kExitUsage;
  }
  const auto loaded = config::load_file(options.file, options.environment);
  if (!loaded) {
    report(loaded.error(), options, err);
    return kExitConfiguration;
  }
  report(loaded.value().warnings, options, err);
  const config::Settings& settings = loaded.value().settings;
  if (options.print) out << config::to_toml(settings);
  // Programs read the output of --print and --online.
  if (!options.print) note_scripts(settings, options, options.online ? err : out);
  if (!options.print) note_min_copies(settings, options, options.online ? err : out);
  if (options.online) return check_online(settings, options, out, err);
  if (!options.print) out << options.file << ": " << verdict(settings) << "\n";
  return kExitOk;
}

}  // namespace quorate::cli
