#include <fmt/format.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <ostream>
#include <random>
#include <string>

#include "consensus/base/format.h"
#include "consensus/cluster/topology.h"
#include "proxy/cli/backup/await_saves.h"
#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/mirror.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/cli/backup/value_limit.h"
#include "proxy/cli/drill/canary/endpoint_url.h"
#include "proxy/cli/pool_listeners.h"
#include "proxy/cli/tls_flags.h"
#include "proxy/config/address.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

constexpr const char* kSourcePrefix = "source-";  // of the options for TLS

Endpoint source_of(const Options& options) {
  Endpoint source{
      .user = options.source_login.user,
      .password = password_of(options.source_login, "QUORATE_SOURCE_PASSWORD"),
      .login_advice =
          "log in with --source-user, and --source-password-file or QUORATE_SOURCE_PASSWORD",
      .tls_advice = cli::tls_advice(kSourcePrefix),
      .max_value_bytes = max_value_bytes()};
  bool has_tls = options.source_tls != cli::TlsFlags();
  if (options.source.starts_with("unix:")) {
    const auto address = config::parse_address(options.source);
    if (!address) throw Error(address.error(), kExitUsage);
    source.address = address.value();
  } else {
    const bool is_url = options.source.contains("://");
    const auto parsed = canaries::parse_endpoint_url((is_url ? "" : "redis://") + options.source);
    if (!parsed) throw Error(parsed.error(), kExitUsage);
    const canaries::EndpointUrl& url = parsed.value();
    if (url.protocol != cluster::Protocol::kRedis || url.addresses.size() > 1 ||
        !url.sentinel_name.empty() || url.database != 0) {
      throw Error("the source is one Redis server; --database chooses a database", kExitUsage);
    }
    source.address = url.addresses.front();
    has_tls = has_tls || url.has_tls;
    if (!url.user.empty()) source.user = url.user;
    if (!url.password.empty()) source.password = url.password;
  }
  if (has_tls) {
    const auto choice = cli::choice_of(options.source_tls, kSourcePrefix);
    if (!choice) throw Error(choice.error(), kExitUsage);
    source.address.tls = choice.value();
  }
  source.name = source.address.text();
  return source;
}

/// Returns the source's run_id. Throws if the source cannot be copied into the pool.
std::string examine_source(const Endpoint& source, const PoolAccess& pool) {
  Server server(source);
  const std::string info = server.require(server.ask({"INFO"}), "INFO").text;
  if (info_field(info, "redis_mode") == "sentinel") {
    throw Error(source.name + " is a Sentinel; name the primary");
  }
  if (info_field(info, "cluster_enabled") == "1") {
    throw Error(source.name +
                " is a node of a Redis Cluster, and has only a part of the keys; import from a "
                "pool with discovery = \"cluster\" (docs/coming-from/redis-cluster.md)");
  }
  std::string run_id = info_field(info, "run_id");
  for (const auto& [address, id] : pool.run_ids) {
    if (id == run_id) throw Error(source.name + " is a backend of pool " + pool.name);
  }
  return run_id;
}

/// A copy of a key onto itself would lose the writes of clients.
void require_other_data(const Endpoint& source, const PoolAccess& pool, RetryPolicy& retry_policy) {
  std::random_device random;
  const std::string key = fmt::format("quorate-import:{:x}{:x}", random(), random());
  Keyspace target(pool.endpoint, retry_policy);
  if (pool.has_lease(key)) target.ask(0, {"GET", key});  // only a fill is stored
  target.ask(0, {"SET", key, "", "EX", "60"});
  const bool is_shared = Keyspace(source, retry_policy).exist(0, {key}).front();
  target.ask(0, {"DEL", key});
  if (is_shared) throw Error(source.name + " and pool " + pool.name + " have the same servers");
}

/// The operator's Enter key. The end of the input is no Enter, so that a service can run an import.
class EnterKey {
 public:
  /// Forgets what was typed before.
  EnterKey() { ::tcflush(STDIN_FILENO, TCIFLUSH); }

  bool is_pressed_within(int milliseconds) {
    if (::poll(&input_, 1, milliseconds) <= 0) return false;
    std::array<char, 256> typed{};
    // A job in the background would be stopped if it read from its terminal.
    const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);
    const bool may_read = foreground < 0 || foreground == ::getpgrp();
    const ssize_t count = may_read ? ::read(STDIN_FILENO, typed.data(), typed.size()) : 0;
    if (count <= 0) input_.fd = -1;
    return std::ranges::contains(typed, '\n');
  }

 private:
  pollfd input_{STDIN_FILENO, POLLIN, 0};
};

void follow_until_the_end(Mirror& mirror, Progress& progress, StopSignals& signals) {
  constexpr int kPauseMs = 50;
  const auto show_lag = [&] {
    const int64_t lag_ms = std::max<int64_t>(unix_ms() - mirror.current_as_of_ms(), 0);
    progress.show(fmt::format("following: {:.2f} s behind, {} copied again, {}",
                              static_cast<double>(lag_ms) / 1000, keys_text(mirror.changes()),
                              mirror.is_compared() ? "compared" : "not compared"));
  };
  EnterKey enter;
  signals.tolerate_one();
  progress.note(
      "following the changes. To switch over: stop the writers, press Enter or Ctrl-C, wait for "
      "the result, and start the clients on the pool");
  do {
    mirror.follow(show_lag);
    show_lag();
  } while (!enter.is_pressed_within(kPauseMs) && !signals.is_asked_to_end());
  signals.tolerate_no_more();
}

void require_equal(const Comparison& comparison, const std::string& source) {
  std::string lines;
  for (const auto& [database, key] : comparison.different) {
    lines += fmt::format("\n  {} in database {}", named_key(key), database);
  }
  if (comparison.has_more) lines += "\n  and more";
  if (!lines.empty()) {
    throw Error(
        fmt::format("the pool differs from {}. Do clients still write to either, or does the pool "
                    "evict keys?{}",
                    source, lines));
  }
  if (!comparison.gap.empty()) throw Error("the last changes are unknown: " + comparison.gap);
}

}  // namespace

int run_import(const Options& options, std::ostream& out, std::ostream& err) {
  CommandRun run(options, err);
  const auto report = [&](const std::string& line) {
    run.progress.clear();
    out << line << "\n" << std::flush;
  };
  run.aftermath = "nothing was copied";
  return run.attempt([&] {
    Endpoint source = source_of(options);
    const PoolAccess pool = open_pool(options, run.retry_policy);
    if (pool.endpoint.is_memcached) throw Error("pool " + pool.name + " speaks memcached");
    if (pool.entrance != pool.name) {
      throw Error("pool " + pool.name + " has no `listen`; import into pool " + pool.entrance);
    }
    source.run_id = examine_source(source, pool);
    Mirror mirror(source, pool, options, run.progress, run.retry_policy);
    const bool has_keys = mirror.pool_has_keys();
    if (has_keys && !options.replaces) {
      throw Error("pool " + pool.name + " has keys" + options.pattern.suffix() +
                  "; --replace overwrites them, and deletes those that the source lacks");
    }
    require_other_data(source, pool, run.retry_policy);

    run.aftermath = "the pool has only a part of the keys; import again with --replace";
    const uint64_t count = mirror.copy(has_keys);
    report(fmt::format("copied {} from {} into pool {}",
                       keys_text(count) + options.pattern.suffix(), source.name, pool.name));
    if (mirror.leased() != 0) report(leased_keys_line(mirror.leased()));
    run.aftermath = "the pool may lack the last changes; import again with --replace";
    // A replica may still have the old value of a key whose change the pool has reported. A
    // byzantine pool reports no changes.
    if (!options.is_once && !options.skips_comparison && !pool.reads_replicas &&
        !pool.endpoint.is_byzantine) {
      mirror.compare_in_advance();
    }
    if (!options.is_once) follow_until_the_end(mirror, run.progress, run.signals);
    mirror.finish();
    report(fmt::format("copied every change up to {}; the import writes no more",
                       base::format_date_ms(mirror.current_as_of_ms())));

    run.aftermath = "the copy is not confirmed; import again with --replace";
    // The comparison finds the writes that were lost before it.
    const PoolAccess before = options.skips_comparison ? pool : find_pool(options);
    const Comparison comparison = mirror.compare(!options.skips_comparison);
    require_equal(comparison, source.name);
    require_no_lost_writes(before, options, run.retry_policy);
    require_all_backends(find_pool(options));
    const std::string compared =
        comparison.compared
            ? keys_text(*comparison.compared - std::min(*comparison.compared, mirror.leased()))
            : "the keys";
    const bool has_leases = !pool.policies.lease_prefixes.empty() || mirror.leased() != 0;
    const char* unchanged = mirror.has_feed() ? "the source has not changed since; " : "";
    report(options.skips_comparison
               ? std::string(unchanged) + "the keys were not compared"
               : fmt::format("compared {}: pool {} equals {}{}",
                             compared + options.pattern.suffix(), pool.name, source.name,
                             has_leases ? ", but for lease_prefixes" : ""));
    try_to_save(run, pool);
    return kExitOk;
  });
}

}  // namespace quorate::backup
