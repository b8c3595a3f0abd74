// `quorate init ADDRESS…`: writes the files for running servers. It changes no server, and
// overwrites no file.
//
//   survey.h ─► proposal.h ─► init_files.h ─► the checks of `quorate check --online` ─► the disk
//
// For several hosts, shared_file.h then turns the file of one proxy into that of all. It does the
// same with the file of a trial.

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <set>

#include <CLI/CLI.hpp>

#include "backends/codec/keyring.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/raft/configuration.h"
#include "proxy/admin/status_reply.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/init/init_files.h"
#include "proxy/cli/init/named_servers.h"
#include "proxy/cli/init/shared_file.h"
#include "proxy/cli/init/survey.h"
#include "proxy/cli/options/commands.h"
#include "proxy/cli/table.h"
#include "proxy/cli/tls_flags.h"
#include "proxy/common/descriptor.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/own_member.h"
#include "proxy/config/load.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/text_of.h"
#include "proxy/config/utf8.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/persistence/power_failure_cost.h"
#include "proxy/exit_code.h"
#include "proxy/member/random.h"

namespace quorate::cli {

namespace {

struct InitOptions {
  std::vector<std::string> addresses;
  std::optional<config::Consistency> consistency;
  std::vector<std::string> proxies;  ///< "host" or "host:port"
  std::string pool = "main";
  std::string listen;
  std::string admin;
  std::string folder = ".";
  std::string trial;  ///< the path of its file
  std::string sentinel_name;
  std::string user;
  std::vector<std::string> password_files;
  std::vector<std::string> rename_commands;
  TlsFlags tls;
  bool dry_run = false;
  bool may_ask = false;  ///< standard input is a terminal
};

/// Returns 32 random bytes in base64.
std::string random_key() {
  codec::KeyBytes bytes{};
  constexpr int kSize = sizeof bytes;
  if (RAND_bytes(bytes.data(), kSize) != 1) throw backup::Error("OpenSSL has no random bytes");
  std::array<unsigned char, 2 * sizeof bytes> text{};
  return {text.begin(), text.begin() + EVP_EncodeBlock(text.data(), bytes.data(), kSize)};
}

std::string absolute_path(const std::string& path) {
  if (path.empty()) return {};
  std::string text = std::filesystem::absolute(path).lexically_normal();
  if (text.ends_with('/')) text.pop_back();
  return text;
}

/// Without `default_port`, the text must have a port.
config::Address address_in_option(const char* option, const std::string& text,
                                  uint16_t default_port = 0) {
  auto address = config::parse_address(text);
  if (!address && default_port != 0)
    address = config::parse_address(text + ":" + std::to_string(default_port));
  if (!address) throw backup::Error(std::string(option) + ": " + address.error(), kExitUsage);
  return address.value();
}

std::string role_text(const SurveyedServer& server) {
  switch (server.kind) {
    case ServerKind::kSentinel: return "sentinel";
    case ServerKind::kClusterNode: return "cluster node";
    case ServerKind::kMemcached: return "memcached";
    case ServerKind::kRedis: break;
  }
  return server.is_replica ? "replica of " + server.source : "primary";
}

/// Returns what `quorate check --online` would find, except Sentinels, of which the proposal tells.
std::vector<control::Inspection> inspect_new_pool(const config::PoolSettings& pool) {
  std::vector<control::Inspection> found;
  for (const config::BackendSettings& backend : pool.backends) {
    control::Inspection& one =
        found.emplace_back(pool.discovery == config::Discovery::kNone
                               ? control::inspect_server(pool, backend, /*accepts_sentinel=*/true)
                               : control::inspect_seed(pool, backend.address));
    if (one.ok() && one.servers != found.front().servers && found.front().ok() &&
        pool.discovery == config::Discovery::kCluster) {
      one.problem = "names other nodes than " + pool.backends.front().address.text();
    }
  }
  if (pool.protocol != config::Protocol::kRedis || !pool.has_shards()) return found;
  std::map<std::string, std::vector<control::Inspection*>> shards;
  for (size_t i = 0; i < found.size(); ++i)
    shards[pool.backends[i].shard_name()].push_back(&found[i]);
  for (const auto& [name, servers] : shards) control::compare_servers_of_shard(servers);
  return found;
}

/// Returns why the proxy could not use the servers that the seeds announce. A replica that is only
/// down is no problem.
std::vector<std::string> problems_behind_seeds(const config::PoolSettings& pool,
                                               const control::FoundServers& found) {
  using enum control::RedisRole;
  const bool is_cluster = pool.discovery == config::Discovery::kCluster;
  std::vector<std::string> problems;
  bool has_wrong_certificate = false;
  const auto inspect = [&](const control::ServerAddress& address, control::RedisRole role) {
    const std::string problem =
        control::inspect_redis(control::discovered_backend(pool, {address.host, address.port}),
                               is_cluster ? kClusterNode : role, pool.limits.connect_timeout)
            .problem;
    const bool is_of_certificate = base::tells_of(problem, base::ErrorKind::kCertificate);
    has_wrong_certificate = has_wrong_certificate || is_of_certificate;
    if (is_of_certificate || (!problem.empty() && role == kPrimary))
      problems.push_back("the announced address " + address.text() + " fails: " + problem);
  };
  for (const control::FoundPrimary& primary : found.primaries) {
    inspect(primary.address, kPrimary);
    for (const control::ServerAddress& replica : primary.replicas) inspect(replica, kReplica);
  }
  if (has_wrong_certificate) {
    problems.back() += fmt::format(
        ". Give --sni with a name that all certificates have, or let the servers announce the "
        "names in their certificates ({})",
        is_cluster ? "cluster-announce-hostname, and cluster-preferred-endpoint-type hostname"
                   : "SENTINEL announce-hostnames");
  }
  return problems;
}

/// `found` is the result of inspect_new_pool().
std::string power_failure_note(const config::PoolSettings& pool,
                               const std::vector<control::Inspection>& found) {
  std::vector<config::BackendSettings> servers;
  if (pool.discovery == config::Discovery::kNone) servers = pool.backends;
  for (const control::FoundPrimary& one : found.front().servers.primaries)
    servers.push_back(control::discovered_backend(pool, {one.address.host, one.address.port}));
  std::vector<control::Copy> copies;
  copies.reserve(servers.size());
  for (const config::BackendSettings& server : servers)
    copies.push_back({server.shard_name(), control::inspect_persistence(pool, server)});
  return control::power_failure_cost(pool.name, pool.protocol, pool.consistency,
                                     pool.prefix_rules(), copies);
}

/// One run of the command. A step that fails throws backup::Error.
class InitCall {
 public:
  InitCall(InitOptions options, std::istream& in, std::ostream& out, std::ostream& err)
      : options_(std::move(options)), in_(in), out_(out), err_(err) {}

  void run() {
    auto named = read_named_servers(options_.addresses, options_.user);
    if (!named) throw backup::Error(named.error(), kExitUsage);
    named_ = std::move(named).value();
    read_hosts();
    if (const std::string trial = find_trial(); !trial.empty()) return grow(trial);
    if (named_.has_tls) options_.tls.tls = true;
    if (options_.sentinel_name.empty()) options_.sentinel_name = named_.sentinel_name;
    for (std::string_view line : options_.rename_commands) {
      if (redis::may_be_renamed(base::cut_at(line, ' ')) && !line.empty()) continue;
      throw backup::Error(
          "--rename-command: give CONFIG, REPLICAOF, FAILOVER, ACL or CLIENT, one blank, and the "
          "new name. Other commands need no option",
          kExitUsage);
    }
    survey();
    auto proposed = propose_pool(servers_, options_.consistency, sentinel_name_);
    if (!proposed) throw backup::Error(proposed.error());
    proposal_ = std::move(proposed).value();
    plan_deployment();
    files_ = files_of(proposal_, deployment_);
    check_files();
    if (!hosts_.peers.empty()) share(files_.front().text, path_of(files_.front()), with_files());
    const bool discovers = proposal_.discovery != config::Discovery::kNone;
    out_ << fmt::format(
        "\npool {}, {} = \"{}\". {}\n", options_.pool, discovers ? "discovery" : "consistency",
        discovers ? config::text_of(proposal_.discovery) : config::text_of(proposal_.consistency),
        proposal_.summary);
    for (const std::string& note : proposal_.notes) out_ << "  - " << note << "\n";
    if (options_.dry_run) return print_files();
    write_files();
    show_next_steps();
  }

 private:
  /// Fills `hosts_` if each proxy has a host of its own, and not all are loopback.
  void read_hosts() {
    if (options_.proxies.size() > raft::kMaxVoters)
      throw backup::Error("--proxy: name three or five; further proxies can be observers",
                          kExitUsage);
    std::vector<config::Address> peers;
    std::set<std::string> names;
    for (const std::string& host : options_.proxies)
      names.insert(peers.emplace_back(address_in_option("--proxy", host, 7400)).host);
    is_local_ = std::ranges::all_of(peers, config::is_loopback);
    if (is_local_ || names.size() < peers.size()) return;
    if (std::ranges::any_of(peers, config::is_loopback))
      throw backup::Error("--proxy: other hosts cannot reach a loopback address", kExitUsage);
    hosts_ = {.peers = peers, .secret = member::random_hex(64)};
  }

  /// Returns the path of the file of a single proxy that shall get further hosts, or "".
  std::string find_trial() const {
    const bool must_grow = options_.addresses.empty();
    if (!options_.trial.empty() && !must_grow)
      throw backup::Error("--from: that file has the servers, so name none", kExitUsage);
    if (must_grow && is_local_ && !options_.proxies.empty()) {
      throw backup::Error(
          "--proxy: a trial grows only to other hosts, so give no loopback address. For three "
          "proxies on this host, name empty servers",
          kExitUsage);
    }
    if (must_grow && (hosts_.peers.empty() || options_.consistency)) {
      throw backup::Error(
          "name the servers. Or, for a proxy that runs here, give --proxy with the addresses of "
          "three hosts, and no --consistency",
          kExitUsage);
    }
    if (!options_.trial.empty() || hosts_.peers.empty()) return absolute_path(options_.trial);
    const char* variable = std::getenv("QUORATE_ADMIN");
    const AdminAnswer answer = admin_get(variable != nullptr ? variable : kDefaultAdmin,
                                         "/api/v1/status", std::chrono::seconds(3));
    std::string path = answer.is_usable() ? reply_in<admin::StatusReply>(answer).config_file : "";
    if (must_grow && path.empty())
      throw backup::Error("no proxy answers here: name its file with --from", kExitUnreachable);
    if (must_grow || path.empty()) return path;
    const auto loaded = config::load_file(path, config::environment_without_certificates());
    if (!loaded || loaded.value().settings.cluster.bootstrap.size() != 1) return {};
    const auto is_named = [this](const config::BackendSettings& one) {
      return std::ranges::contains(named_.servers, one.address.text(),
                                   &NamedServers::Server::address);
    };
    const auto is_meant = [&](const config::PoolSettings& pool) {
      return options_.consistency.value_or(pool.consistency) == pool.consistency &&
             std::ranges::count_if(pool.backends, is_named) == std::ssize(named_.servers);
    };
    return std::ranges::any_of(loaded.value().settings.pools, is_meant) ? path : "";
  }

  /// The trial's member keeps its name, its secret and its log, so the cluster stays the same.
  void grow(const std::string& path) {
    const auto text = config::read_file(path, config::kLargestDocument);
    if (!text) throw backup::Error("cannot read " + path + ": " + text.error());
    const auto own =
        std::ranges::find_if(hosts_.peers, config::is_own_host, &config::Address::host);
    if (own == hosts_.peers.end())
      throw backup::Error("--proxy: one host must be this one, which has the trial", kExitUsage);
    hosts_.own = static_cast<size_t>(own - hosts_.peers.begin());
    if (!options_.listen.empty()) hosts_.listen = address_in_option("--listen", options_.listen);
    if (!options_.admin.empty()) hosts_.admin = address_in_option("--admin-listen", options_.admin);
    const config::Environment environment = config::process_environment();
    const SharedFiles shared = share(text.value(), path, environment);
    // The trial's file may hold passwords.
    using std::filesystem::perms;
    std::error_code error;
    const perms mode = std::filesystem::status(path, error).permissions();
    files_.front().is_secret = error || (mode & perms::others_read) == perms::none;
    out_ << fmt::format("{} becomes the file of {}. The pools and their keys stay.\n", path,
                        base::counted(hosts_.peers.size(), "host"));
    for (const std::string& name : shared.variables)
      out_ << "  - each host needs " << name << " in /etc/default/quorate\n";
    for (const config::PoolSettings& pool : shared.settings.pools) {
      if (!std::ranges::all_of(pool.listen, config::is_loopback)) continue;
      out_ << "  - pool " << pool.name << " takes only clients of the same host; see --listen\n";
    }
    if (options_.dry_run) return print_files();
    write_files();
    show_copying();
    for (const config::Address& peer : hosts_.peers) {
      if (peer != *own) out_ << "  ssh " << peer.host << " sudo systemctl restart quorate\n";
    }
    const auto old = config::load(text.value(), path, environment).value().settings.cluster;
    const bool moves = old.grouped() && old.data_dir != kPackageDataDir;
    if (moves || path != std::string(kPackageFolder) + "/quorate.toml")
      out_ << "  # stop the trial's proxy, and then:\n";
    if (moves) out_ << "  sudo mv -T " << old.data_dir << " " << kPackageDataDir << "\n";
    out_ << "  sudo systemctl restart quorate\n  quorate member list\n";
  }

  SharedFiles share(const std::string& text, const std::string& path,
                    const config::Environment& environment) {
    auto shared = share_file(text, path, environment, hosts_);
    if (!shared) throw backup::Error(shared.error(), kExitUsage);
    files_ = shared.value().files;
    return std::move(shared).value();
  }

  void print_files() {
    for (const NewFile& file : files_) {
      if (!file.is_secret) {
        out_ << "\n# ---- " << file.name << "\n" << file.text;
      } else if (&file == &files_.front()) {
        out_ << file.name << " is not shown, because the trial's file is not public\n";
      }
    }
  }

  /// Returns the environment in which the new files exist.
  config::Environment with_files() const {
    config::Environment environment = config::process_environment();
    environment.file = [this](const std::string& path) -> base::Result<std::string, std::string> {
      return std::ranges::find(files_, path.substr(path.rfind('/') + 1), &NewFile::name)->text;
    };
    return environment;
  }

  /// Returns a new secret, unless this host is one of the proxies and has the secret of a cluster.
  std::string cluster_secret() {
    const std::string path = std::string(kPackageFolder) + "/secret";
    std::error_code error;
    if (!(std::filesystem::exists(path, error) || error) ||
        std::ranges::none_of(hosts_.peers, config::is_own_host, &config::Address::host)) {
      return member::random_hex(64);
    }
    proposal_.notes.push_back("the cluster's secret stays that of " + path);
    const auto secret = config::substitute("${file:" + path + "}", config::process_environment());
    if (!secret) throw backup::Error(secret.error() + "; the new files need it, so use sudo");
    return secret.value().text;
  }

  std::optional<std::string> ask(const std::string& question, bool is_secret) {
    if (!options_.may_ask) return std::nullopt;
    termios usual{};
    const bool hides = is_secret && ::tcgetattr(STDIN_FILENO, &usual) == 0;
    termios hidden = usual;
    hidden.c_lflag = (hidden.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
    if (hides) ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
    err_ << question << std::flush;
    std::string answer;
    std::getline(in_, answer);
    if (hides) ::tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    return answer.empty() ? std::nullopt : std::optional(answer);
  }

  Survey::Options survey_options() {
    Survey::Options survey{
        .names = {options_.rename_commands},
        .ask_password = [this](const std::string& text) { return ask(text, true); }};
    for (const std::string& file : options_.password_files) {
      survey.passwords.push_back(backup::password_of({.password_file = file}, nullptr));
      if (config::process_environment().is_writable_by_all(file))
        err_ << "warning: " << config::printable(config::writable_file_warning(file)) << "\n";
    }
    for (const char* variable : {"QUORATE_PASSWORD", "REDISCLI_AUTH"})
      survey.passwords.push_back(backup::password_of({}, variable));
    std::erase(survey.passwords, "");
    if (options_.tls != TlsFlags{}) {
      const auto choice = choice_of(options_.tls);
      if (!choice) throw backup::Error(choice.error(), kExitUsage);
      survey.tls = choice.value();
    }
    return survey;
  }

  /// Returns the address of the primary that the operator means.
  std::string choose_primary(const SurveyedServer& sentinel) {
    std::vector<std::string> names;
    names.reserve(sentinel.monitored.size());
    for (const MonitoredPrimary& one : sentinel.monitored) names.push_back(one.name);
    const std::string list =
        fmt::format("{} monitors: {}", sentinel.address.text(),
                    names.empty() ? "nothing" : fmt::to_string(fmt::join(names, ", ")));
    sentinel_name_ = options_.sentinel_name;
    if (sentinel_name_.empty() && names.size() == 1) sentinel_name_ = names.front();
    if (sentinel_name_.empty() && !names.empty())
      sentinel_name_ = ask(list + "\nwhich primary? ", false).value_or("");
    const auto primary =
        std::ranges::find(sentinel.monitored, sentinel_name_, &MonitoredPrimary::name);
    if (primary == sentinel.monitored.end())
      throw backup::Error("name a primary with --sentinel-name; " + list, kExitUsage);
    return primary->address;
  }

  void survey() {
    Survey survey(survey_options());
    const auto add = [&survey](const std::string& address, const config::Login& login) {
      const auto why = survey.add(address, login);
      if (!why) return;
      const bool is_away = why->kind == base::ErrorKind::kCannotConnect;
      throw backup::Error(why->text, is_away ? kExitUnreachable : kExitFailed);
    };
    for (const NamedServers::Server& one : named_.servers) add(one.address, one.login);
    if (survey.servers().size() < named_.servers.size())
      throw backup::Error("two of the addresses lead to the same server", kExitUsage);
    const auto sentinel =
        std::ranges::find(survey.servers(), ServerKind::kSentinel, &SurveyedServer::kind);
    if (sentinel != survey.servers().end())
      add(choose_primary(*sentinel), named_.servers.front().login);
    for (const std::string& why : survey.add_relatives())
      err_ << "warning: left out: " << config::printable(why) << "\n";
    servers_ = survey.servers();
    Table table({"SERVER", "VERSION", "ROLE", "KEYS", "LOGIN"});
    for (const SurveyedServer& one : servers_) {
      table.add({one.address.text(), one.version, role_text(one),
                 one.kind == ServerKind::kSentinel ? "-" : base::format_count(one.keys),
                 one.login.password.empty() ? "-"
                 : one.login.user.empty()   ? "password"
                                            : "user " + one.login.user});
    }
    table.write(OutputForm::kTable, out_);
  }

  /// Returns the first port from that of `address` on which no other listener of `host` has.
  config::Address free_address(config::Address address, const std::string& host, bool probes) {
    if (address.is_unix()) return address;
    const auto is_taken = [&] {
      const config::Address at_host{host, address.port};
      return std::ranges::contains(taken_, at_host.text()) ||
             (probes && is_loopback(at_host) &&
              client::BlockingSocket::connect(address, std::chrono::seconds(1)).ok());
    };
    while (address.port < UINT16_MAX && is_taken()) ++address.port;
    taken_.push_back(config::Address{host, address.port}.text());
    return address;
  }

  void plan_deployment() {
    const config::Address& first = servers_.front().address;
    const std::string loopback = first.host.starts_with("127.") ? first.host : "127.0.0.1";
    std::vector<std::string> hosts =
        options_.proxies.empty() ? std::vector{loopback} : options_.proxies;
    if (hosts.size() == 1) hosts_.peers.clear();
    for (const SurveyedServer& one : servers_) {
      taken_.push_back(one.address.text());
      if (is_local_ || hosts.size() == 1 || !is_loopback(one.address)) continue;
      throw backup::Error("proxies on other hosts cannot reach " + one.address.text(), kExitUsage);
    }
    if (!hosts_.peers.empty()) hosts.resize(1);  // share() adds the others
    TlsFlags tls = options_.tls;
    tls.tls = tls != TlsFlags{};
    for (std::string* path : {&tls.cacert, &tls.cert, &tls.key}) *path = absolute_path(*path);
    deployment_ = {.pool = options_.pool,
                   .folder = is_local_ ? absolute_path(options_.folder) : kPackageFolder,
                   .secret = hosts_.secret = cluster_secret(),
                   .mac_key = random_key(),
                   .tls = tls,
                   .rename_commands = options_.rename_commands,
                   .database = named_.database};
    const uint16_t port = proposal_.protocol == config::Protocol::kRedis ? 6380 : 11311;
    for (const std::string& host : hosts) {
      const config::Address peer = address_in_option("--proxy", host, 7400);
      const auto place = [&](const char* option, const std::string& given, uint16_t usual) {
        return free_address(given.empty()
                                ? config::Address{is_local_ ? peer.host : "127.0.0.1", usual}
                                : address_in_option(option, given),
                            is_local_ && !given.empty() ? loopback : peer.host, given.empty());
      };
      const std::string name(1, static_cast<char>('a' + deployment_.proxies.size()));
      const bool shares_host =
          hosts.size() > 1 && (is_local_ || std::ranges::count(hosts, host) > 1);
      const bool is_package = deployment_.folder == kPackageFolder;
      std::string data_dir = is_package ? kPackageDataDir : deployment_.folder + "/data";
      if (shares_host) data_dir += (is_package ? "/" : "-") + name;
      deployment_.proxies.push_back({.name = name,
                                     .peer = free_address(peer, peer.host, peer.text() != host),
                                     .admin = place("--admin-listen", options_.admin, 9180),
                                     .listen = place("--listen", options_.listen, port),
                                     .data_dir = data_dir});
    }
  }

  void check_files() {
    const auto loaded = config::load(files_.front().text, path_of(files_.front()), with_files());
    if (!loaded) {
      err_ << config::render(loaded.error(), config::Colour::kNever);
      throw backup::Error("these options give no valid configuration", kExitUsage);
    }
    err_ << config::render(loaded.value().warnings, config::Colour::kNever);
    const config::PoolSettings& pool = loaded.value().settings.pools.front();
    const std::vector<control::Inspection> found = inspect_new_pool(pool);
    std::vector<std::string> problems;
    for (size_t i = 0; i < found.size(); ++i) {
      const std::string server = pool.backends[i].address.text() + " ";
      if (!found[i].ok()) problems.push_back(server + found[i].problem);
      for (const std::string& note : {found[i].note, found[i].warning().value_or("")}) {
        if (!note.empty()) proposal_.notes.push_back(server + config::printable(note));
      }
    }
    if (!problems.empty() && std::ranges::any_of(servers_, &SurveyedServer::may_rename_commands))
      problems.back() += ". For a renamed command, give --rename-command 'COMMAND NEW-NAME'";
    if (problems.empty()) problems = problems_behind_seeds(pool, found.front().servers);
    if (!problems.empty()) throw backup::Error(fmt::to_string(fmt::join(problems, "; and ")));
    proposal_.notes.push_back(power_failure_note(pool, found));
    note_what_clients_notice(loaded.value().settings, found.front().servers);
  }

  void note_what_clients_notice(const config::Settings& settings,
                                const control::FoundServers& discovered) {
    const config::PoolSettings& pool = settings.pools.front();
    const auto servers = pool.discovery == config::Discovery::kNone
                             ? pool.backends
                             : control::discovered_backends(pool, discovered);
    const auto configs = control::inspect_configs(pool, servers, pool.limits.connect_timeout);
    for (const std::string& line : control::judge_servers(configs, settings, pool, false).warnings)
      proposal_.notes.push_back(config::printable(line));
    for (std::string& note : notes_on_users(servers_, proposal_))
      proposal_.notes.push_back(std::move(note));
    if (named_.database == 0 || pool.is_quorum()) return;
    proposal_.notes.push_back(fmt::format(
        "the pool serves all databases, so clients keep the /{} in their URL", named_.database));
  }

  std::string path_of(const NewFile& file) const {
    return (std::filesystem::path(options_.folder) / file.name).lexically_normal();
  }

  void write_files() {
    std::error_code error;
    for (const NewProxy& proxy : deployment_.proxies) {
      // The cluster in that folder would override the new file.
      if (is_local_ && std::filesystem::exists(proxy.data_dir + "/member", error))
        throw backup::Error(proxy.data_dir + " has the data of a cluster: choose another --dir");
    }
    std::filesystem::create_directories(options_.folder, error);
    for (size_t done = 0; done < files_.size(); ++done) {
      const NewFile& file = files_[done];
      errno = ENOSPC;  // a short write sets none
      const common::Descriptor created(::open(path_of(file).c_str(),
                                              O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                              file.is_secret ? 0600 : 0644));
      if (created.is_open() &&
          ::write(created.number(), file.text.data(), file.text.size()) == std::ssize(file.text) &&
          ::fsync(created.number()) == 0) {
        continue;
      }
      const std::string why = errno == EEXIST
                                  ? "exists already: choose another --dir, or move it away"
                                  : std::string("cannot be written: ") + std::strerror(errno);
      for (size_t i = 0; i < done + (created.is_open() ? 1 : 0); ++i)
        ::unlink(path_of(files_[i]).c_str());
      throw backup::Error(path_of(file) + " " + why);
    }
  }

  void show_copying() {
    std::vector<std::string> names;
    std::vector<std::string> hosts;
    names.reserve(files_.size());
    hosts.reserve(hosts_.peers.size());
    for (const NewFile& file : files_) names.push_back(file.name);
    for (const config::Address& peer : hosts_.peers) hosts.push_back(peer.host);
    out_ << fmt::format(
        "\nwrote {0} in {1}: the same for each host\n\nnext, with the package on each host:\n"
        "  for host in {2}; do\n"
        "    tar -C {1} -c --owner=root --group=quorate --mode=640 {3} |\n"
        "      ssh $host sudo tar -C {4} -x\n  done\n",
        fmt::join(names, ", "), options_.folder, fmt::join(hosts, " "), fmt::join(names, " "),
        kPackageFolder);
  }

  void show_starts() {
    if (!hosts_.peers.empty()) {
      show_copying();
      for (const config::Address& peer : hosts_.peers) {
        out_ << fmt::format("  ssh {} sudo systemctl restart quorate    # clients connect to {}\n",
                            peer.host, deployment_.proxies.front().listen.text());
      }
      out_ << "  # for a proxy that has clients already, use: sudo quorate upgrade\n";
      return;
    }
    std::vector<std::string> paths;
    std::string secrets;
    for (const NewFile& file : files_) {
      paths.push_back(path_of(file));
      if (file.is_secret) secrets += " " + paths.back();
    }
    out_ << fmt::format("\nwrote {}\n", fmt::join(paths, ", "));
    if (!secrets.empty() && deployment_.folder == kPackageFolder)
      out_ << "the proxy's user must be able to read" << secrets << "\n";
    out_ << "\nnext:\n";
    for (size_t i = 0; i < deployment_.proxies.size(); ++i) {
      const NewProxy& proxy = deployment_.proxies[i];
      if (!is_local_)
        out_ << fmt::format("  on {}: copy {}{} into {}, then\n", proxy.peer.host, paths[i],
                            secrets, kPackageFolder);
      out_ << fmt::format("  quorate run {}    # clients connect to {}\n",
                          is_local_ ? paths[i] : deployment_.folder + "/" + files_[i].name,
                          proxy.listen.text());
    }
  }

  void show_next_steps() {
    show_starts();
    const std::string admin = deployment_.proxies.front().admin.text();
    const std::string option = admin == kDefaultAdmin ? "" : " --admin " + admin;
    const std::vector<SurveyedServer>& node = proposal_.nodes.front();
    if (node.size() > 1 || cluster::is_quorum(proposal_.consistency)) {
      out_ << fmt::format("  quorate drill backend {}{}    # rehearses the loss of this server\n",
                          node.front().address.text(), option);
    } else {
      out_ << "  quorate status" << option << "\n";
    }
  }

  InitOptions options_;  ///< with what the URLs say
  std::istream& in_;
  std::ostream& out_;
  std::ostream& err_;
  NamedServers named_;
  std::vector<SurveyedServer> servers_;
  std::string sentinel_name_;
  Proposal proposal_;
  bool is_local_ = true;            ///< all proxies run on this host
  std::vector<std::string> taken_;  ///< "host:port" of the servers, and of the listeners so far
  Hosts hosts_;                     ///< without peers, each proxy gets a file of its own
  Deployment deployment_;
  std::vector<NewFile> files_;
};

/// Returns the exit code.
int run_init(const InitOptions& options, std::istream& in, std::ostream& out, std::ostream& err) {
  try {
    InitCall(options, in, out, err).run();
    return kExitOk;
  } catch (const backup::Error& error) {
    out << std::flush;
    err << "quorate: " << config::printable(error.what()) << "\nnothing was written\n";
    return error.exit_code();
  }
}

}  // namespace

void add_init_command(CLI::App& app, int& result) {
  using enum config::Consistency;
  const auto options = std::make_shared<InitOptions>();
  auto* init = app.add_subcommand("init", "look at running servers, and write a configuration");
  init->add_option("address", options->addresses,
                   "Redis or memcached servers, Sentinels, or nodes of a\n"
                   "Redis Cluster: host:port, unix:/path or\n"
                   "redis://user:password@host:port; rediss:// for TLS.\nWithout them, --proxy "
                   "turns a trial into three hosts");
  init->add_option_function<std::string>(
          "--consistency",
          [options](const std::string& word) {
            for (const config::Consistency one : {kNone, kAsync, kAll, kQuorum, kByzantine}) {
              if (word == to_string(one)) options->consistency = one;
            }
          },
          "the mode (default: proposed from the servers)")
      ->check(CLI::IsMember({"none", "async", "all", "quorum", "byzantine"}));
  const auto add = [init](const char* name, const char* shape, auto& value, const char* what) {
    return init->add_option(name, value, what)->option_text(shape)->allow_extra_args(false);
  };
  add("--proxy", "HOST[:PORT]", options->proxies,
      "a proxy's host, and its port for the other proxies; name three\n"
      "for production, which get the same file (default: one proxy\non this host)")
      ->delimiter(',');
  add("-p,--pool", "NAME", options->pool, "the pool's name (default: main)");
  add("--listen", "ADDRESS", options->listen,
      "where clients connect (default: loopback, from port 6380\nor 11311 on)");
  add("--admin-listen", "ADDRESS", options->admin,
      "the admin port (default: loopback, from port 9180 on)");
  add("--dir", "FOLDER", options->folder, "where to write the files (default: .)");
  add("--from", "FILE", options->trial,
      "the file of the trial (default: that of the running proxy)");
  add("--sentinel-name", "NAME", options->sentinel_name,
      "the primary, if the Sentinels monitor several");
  add("--user", "NAME", options->user, "the ACL user at the servers");
  add("--password-file", "FILE", options->password_files,
      "a password of the servers or Sentinels; may be repeated\n"
      "(default: QUORATE_PASSWORD, REDISCLI_AUTH, or a question)");
  add("--rename-command", "'COMMAND NEW-NAME'", options->rename_commands,
      "the servers' name for CONFIG, REPLICAOF, FAILOVER, ACL\nor CLIENT; may be repeated");
  init->add_flag("--dry-run", options->dry_run, "print the configuration, and write nothing");
  const CLI::Option* yes =
      init->add_flag("-y,--yes")->description("never ask; fail if an answer is missing");
  add_tls_flags(*init, options->tls, "", "the servers");
  init->footer("The command changes no server, and overwrites no file.");
  init->callback([options, yes, &result] {
    options->may_ask = yes->count() == 0 && ::isatty(STDIN_FILENO) != 0;
    result = run_init(*options, std::cin, std::cout, std::cerr);
  });
}

}  // namespace quorate::cli
