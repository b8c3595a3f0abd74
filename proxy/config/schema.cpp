#include "proxy/config/schema.h"

#include <algorithm>
#include <array>

#include "backends/link/refusals.h"
#include "backends/redis/command_names.h"
#include "backends/wire/acl.h"
#include "proxy/config/host_pattern.h"
#include "proxy/config/policies.h"
#include "proxy/config/utf8.h"

namespace quorate::config {
namespace {

constexpr uint64_t nanoseconds(Duration duration) {
  return static_cast<uint64_t>(duration.count());
}

constexpr Range between(Duration least, Duration max) {
  return {nanoseconds(least), nanoseconds(max), false};
}
constexpr Range zero_or_between(Duration least, Duration max) {
  return {nanoseconds(least), nanoseconds(max), true};
}

/// Refuses a text that is longer than `longest` bytes, or has a control character.
std::optional<std::string> short_line(std::string_view text, size_t longest) {
  if (text.size() > longest) return "must have at most " + std::to_string(longest) + " bytes";
  if (std::ranges::any_of(text, is_control_character)) return "cannot contain control characters";
  return std::nullopt;
}

// Names end up in metrics, logs and error replies.
std::optional<std::string> plain_text(std::string_view text) { return short_line(text, 255); }

std::optional<std::string> backend_name(std::string_view text) {
  if (text.empty()) return "cannot be empty";
  return plain_text(text);
}

std::optional<std::string> file_path(std::string_view text) {
  if (auto problem = short_line(text, 4095)) return problem;
  if (text.ends_with('/')) return "names a folder, not a file";
  return std::nullopt;
}

std::optional<std::string> folder_path(std::string_view text) {
  return file_path(text.ends_with('/') ? text.substr(0, text.size() - 1) : text);
}

std::optional<std::string> pem_path(std::string_view text) {
  if (!text.contains("-----BEGIN")) return file_path(text);
  return "takes the path of a file, not its content";
}

std::optional<std::string> cipher_list(std::string_view text) { return short_line(text, 4096); }

std::optional<std::string> hash_tag(std::string_view text) {
  if (text.empty()) return std::nullopt;
  const bool ascii = std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7F; });
  if (text.size() == 2 && ascii) return std::nullopt;
  return "takes the opening and the closing character, as in \"{}\", or \"\" for none";
}

// A credential travels as a counted string, but SASL PLAIN separates its parts by NUL.
std::optional<std::string> credential(std::string_view text) {
  constexpr size_t kLongest = 4096;
  if (text.size() > kLongest) return "must have at most 4096 bytes";
  if (text.contains('\0')) return "cannot contain a NUL byte";
  return std::nullopt;
}

std::optional<std::string> renamed_command(std::string_view text) {
  if (!redis::may_be_renamed(base::cut_at(text, ' ')) || text.empty() || text.starts_with(' ')) {
    return "must be CONFIG, REPLICAOF, FAILOVER, ACL or CLIENT, one blank, and the command's new "
           "name";
  }
  return std::nullopt;
}

std::optional<std::string> accepted_refusal(std::string_view text) {
  if (link::AcceptedRefusal::parse(text)) return std::nullopt;
  std::string problem =
      "must be a reason, which a command and then a prefix may follow. The reasons are";
  for (const std::string_view name : link::kRefusalReasonNames) problem.append(" ").append(name);
  return problem;
}

std::optional<std::string> listed_prefix(std::string_view text) {
  if (text.empty()) return std::nullopt;
  return cluster::prefix_problem(text);
}

std::optional<std::string> encryption_key(std::string_view text) {
  if (id_of_entry(text)) return std::nullopt;
  return "must be 32 random bytes in base64, as `openssl rand -base64 32` prints them";
}

std::optional<std::string> key_or_none(std::string_view text) {
  return text.empty() ? std::nullopt : encryption_key(text);
}

std::optional<std::string> acl_users(std::string_view text) {
  const auto read = wire::parse_acl_users(text);
  if (read.ok()) return std::nullopt;
  return read.error();
}

constexpr KeyTraits live(Range range = {}) { return {.reload = Reload::kLive, .range = range}; }
constexpr KeyTraits drained(Range range = {}) { return {.reload = Reload::kDrain, .range = range}; }
constexpr KeyTraits agreed(Range range = {}) { return {.reload = Reload::kAgreed, .range = range}; }
constexpr KeyTraits restarted(std::string_view because, KeyTraits traits = {}) {
  traits.reload = Reload::kRestart;
  traits.fixed_because = because;
  return traits;
}

constexpr std::string_view kWorkersOwn =
    "each worker owns its clients and a fixed share of the slots";
constexpr std::string_view kMembersKnow = "the other members know this proxy by it";
constexpr std::string_view kLogIsOpen = "the log in it is open";
constexpr std::string_view kPeersProved = "the connections between the members were proved with it";
constexpr std::string_view kJoinedWith = "this proxy has entered its cluster with it";
constexpr std::string_view kRaftTimes = "Raft's timers run with it";

/// Each kind of table has a list of its own below.
template <class Owner>
constexpr auto kKeysOf = nullptr;

using S = Settings;
template <>
constexpr auto kKeysOf<S> = std::to_array<Key<S>>({
    {"workers", &S::workers, restarted(kWorkersOwn, live({0, limits::kWorkers}))},
    {"max_memory", &S::max_memory, live({limits::kSmallestMaxMemory, uint64_t{1} << 40, true})},
    {"shutdown_delay", &S::shutdown_delay, live(between(0s, 1h))},
    {"drain_timeout", &S::drain_timeout, live(between(0s, 24h))},
    {"max_handshakes", &S::max_handshakes, live({1, 1'000'000})},
    {"handshake_timeout", &S::handshake_timeout, live(between(100ms, 1h))},
    {"allow_core_dumps", &S::allow_core_dumps, live()},
});

using L = LogSettings;
template <>
constexpr auto kKeysOf<L> = std::to_array<Key<L>>({
    {"level", &L::level, live()},
    {"format", &L::format, live()},
    {"file", &L::file, {.validator = file_path}},
});

std::optional<std::string> certificate_name(std::string_view text) {
  constexpr size_t kLongest = 200;  // of the name in a drill's record
  if (text.size() > kLongest) return "must have at most 200 bytes";
  if (text.contains('*')) return "takes whole names; \"*\" is no wildcard";
  return plain_text(text);
}

using A = AdminSettings;
template <>
constexpr auto kKeysOf<A> = std::to_array<Key<A>>({
    {"listen", &A::listen, live()},
    {"hosts", &A::hosts, {.validator = problem_with_host_pattern}},
    {"tls", &A::tls},
    {"operators", &A::operators, {.validator = certificate_name}},
    {"operator", &A::operators_with_roles},
});

std::optional<std::string> operator_name(std::string_view text) {
  return text.empty() ? "cannot be empty" : certificate_name(text);
}

// The admin port does not limit the rate of guesses.
std::optional<std::string> operator_tokens(std::string_view text) {
  constexpr size_t kShortest = 32;
  const std::vector<std::string> tokens = tokens_in(std::string(text));
  const auto is_short = [](const std::string& token) { return token.size() < kShortest; };
  if (!tokens.empty() && std::ranges::none_of(tokens, is_short)) return credential(text);
  return "each token must have at least 32 characters, as `openssl rand -base64 32` prints them";
}

template <>
constexpr auto kKeysOf<OperatorSettings> = std::to_array<Key<OperatorSettings>>({
    {"name", &OperatorSettings::name, {.validator = operator_name, .required = true}},
    {"role", &OperatorSettings::role, {.required = true}},
    {"token", &OperatorSettings::token, {.validator = operator_tokens, .secret = true}},
});

template <>
constexpr auto kKeysOf<TlsSettings> = std::to_array<Key<TlsSettings>>({
    {"certificate", &TlsSettings::certificate, {.validator = pem_path}},
    {"key", &TlsSettings::key, {.validator = pem_path}},
    {"key_password", &TlsSettings::key_password, {.validator = credential, .secret = true}},
    {"ca", &TlsSettings::ca, {.validator = pem_path}},
    {"clients", &TlsSettings::clients},
    {"user_from", &TlsSettings::user_from},
    {"min_version", &TlsSettings::min_version},
    {"ciphers", &TlsSettings::ciphers, {.validator = cipher_list}},
    {"server_name", &TlsSettings::server_name, {.validator = plain_text}},
    {"verify", &TlsSettings::verify},
});

template <>
constexpr auto kKeysOf<ListenerTable> = std::to_array<Key<ListenerTable>>({
    {"address", &ListenerTable::address, {.required = true}},
    {"tls", &ListenerTable::tls},
});

std::optional<std::string> member_name(std::string_view text) {
  if (text.empty() || is_member_name(text)) return std::nullopt;
  return "must be at most 64 characters from A-Z a-z 0-9 \"_\" \"-\" \".\"";
}

std::optional<std::string> cluster_name(std::string_view text) {
  return text.empty() ? "cannot be empty" : member_name(text);
}

std::optional<std::string> public_key(std::string_view text) {
  const auto is_key = [](std::string_view key) {
    return key.size() == 64 && key.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  };
  const size_t space = text.find(' ');
  if (text.empty() || is_key(text)) return std::nullopt;
  if (space != std::string_view::npos && is_key(text.substr(0, space)) &&
      is_key(text.substr(space + 1))) {
    return std::nullopt;
  }
  return "must be the 64 hex digits that `quorate member voter-key` prints";
}

template <>
constexpr auto kKeysOf<CredentialSettings> = std::to_array<Key<CredentialSettings>>({
    {"secret",
     &CredentialSettings::secret,
     {.validator = credential, .required = true, .secret = true}},
    {"second_secret",
     &CredentialSettings::second_secret,
     {.validator = credential, .secret = true}},
    {"pools", &CredentialSettings::pools, {.validator = plain_text, .required = true}},
});

using C = ClusterSettings;
template <>
constexpr auto kKeysOf<C> = std::to_array<Key<C>>({
    {"name", &C::name, restarted(kMembersKnow, {.validator = cluster_name})},
    {"member", &C::member, restarted(kMembersKnow, {.validator = member_name})},
    {"zone", &C::zone, restarted(kMembersKnow, {.validator = plain_text})},
    {"listen", &C::listen, restarted(kMembersKnow)},
    {"advertise", &C::advertise, restarted(kMembersKnow)},
    {"data_dir", &C::data_dir, restarted(kLogIsOpen, {.validator = folder_path})},
    {"secret", &C::secret, {.validator = credential, .secret = true}},
    {"second_secret", &C::second_secret, {.validator = credential, .secret = true}},
    {"observer_secret", &C::observer_secret, {.validator = credential, .secret = true}},
    {"voter_key", &C::voter_key, {.validator = public_key}},
    {"tls", &C::tls, restarted(kPeersProved)},
    {"bootstrap", &C::bootstrap, restarted(kJoinedWith, {.may_be_empty = true})},
    {"join", &C::join, restarted(kJoinedWith, {.may_be_empty = true})},
    {"role", &C::role, restarted(kJoinedWith)},
    {"session", &C::session, restarted(kJoinedWith)},
    {"session_expiry", &C::session_expiry, restarted(kJoinedWith, live(zero_or_between(2s, 24h)))},
    {"heartbeat_interval", &C::heartbeat_interval, restarted(kRaftTimes, live(between(1ms, 10s)))},
    {"election_timeout", &C::election_timeout, restarted(kRaftTimes, live(between(10ms, 1h)))},
    {"moving_slots", &C::moving_slots, live({1, 4096})},
    {"max_cluster_version", &C::max_cluster_version, restarted(kJoinedWith, live({0, 65535})),
     "max_rules"},
});

using P = PoolSettings;
template <>
constexpr auto kKeysOf<P> = std::to_array<Key<P>>({
    {"protocol", &P::protocol, {.reload = Reload::kDrain, .required = true}},
    {"consistency", &P::consistency, agreed()},
    {"replicas", &P::replicas, agreed({1, 5})},
    {"mac_key", &P::mac_key, {.validator = key_or_none, .secret = true, .only = Protocol::kRedis}},
    {"bounded_loss", &P::bounded_loss, {.reload = Reload::kAgreed, .only = Protocol::kRedis}},
    {"min_copies", &P::min_copies, agreed({0, 4})},
    {"sweep_rate", &PoolLimits::sweep_rate, live({1, 10'000'000})},
    {"listen", &P::listen, {.takes_listeners = true}},
    {"backends", &P::backends, {.required = true, .moves_keys = true}},
    {"backend_tls", &P::backend_tls, drained()},
    {"password_hosts",
     &P::password_hosts,
     {.reload = Reload::kDrain, .validator = problem_with_host_pattern}},
    {"accept_refusals", &P::accept_refusals, {.validator = accepted_refusal, .may_be_empty = true}},
    {"rename_commands",
     &P::rename_commands,
     {.validator = renamed_command,
      .may_be_empty = true,
      .secret = true,
      .only = Protocol::kRedis}},
    {"resolve", &P::resolve, {.moves_keys = true}},
    {"resolve_interval", &P::resolve_interval, live(between(100ms, 1h))},
    {"unix_mode", &P::unix_mode, live({0, 0777})},
    {"backlog", &P::backlog, live({1, 65535})},
    {"proxy_protocol_from",
     &P::proxy_protocol_from,
     {.reload = Reload::kDrain, .validator = problem_with_network, .may_be_empty = true}},

    {"hash", &P::hash, {.moves_keys = true}},
    {"distribution", &P::distribution, {.moves_keys = true}},
    {"points", &P::points, {.range = {1, ring::kMaxPointsPerWeight}, .moves_keys = true}},
    {"hash_tag", &P::hash_tag, {.validator = hash_tag, .moves_keys = true}},
    {"sharded_prefixes",
     &P::sharded_prefixes,
     {.validator = listed_prefix,
      .may_be_empty = true,
      .moves_keys = true,
      .only = Protocol::kRedis}},
    {"default_shard",
     &P::default_shard,
     {.validator = plain_text, .moves_keys = true, .only = Protocol::kRedis}},

    {"discovery", &P::discovery, {.reload = Reload::kDrain, .only = Protocol::kRedis}},
    {"discovery_interval",
     &P::discovery_interval,
     {.range = between(10ms, 1h), .only = Protocol::kRedis}},
    {"reads", &P::reads, {.only = Protocol::kRedis}},
    {"sentinel_name",
     &P::sentinel_name,
     {.reload = Reload::kDrain, .validator = plain_text, .only = Protocol::kRedis}},
    {"sentinel_user", &P::sentinel_user, {.validator = credential, .only = Protocol::kRedis}},
    {"sentinel_password",
     &P::sentinel_password,
     {.validator = credential, .secret = true, .only = Protocol::kRedis}},
    {"emulate_cluster", &P::emulate_cluster, {.only = Protocol::kRedis}},
    {"emulate_sentinel", &P::emulate_sentinel, {.only = Protocol::kRedis}},
    {"advertise", &P::advertise, {.only = Protocol::kRedis}},
    {"sentinel_listen",
     &P::sentinel_listen,
     {.may_be_empty = true, .takes_listeners = true, .only = Protocol::kRedis}},
    {"sentinel_advertise", &P::sentinel_advertise, {.only = Protocol::kRedis}},
    {"close_on_failure", &P::close_on_failure, {.only = Protocol::kRedis}},

    {"connect_timeout", &PoolLimits::connect_timeout, live(between(1ms, 1h))},
    {"busy_timeout", &PoolLimits::busy_timeout, live(between(1ms, 24h))},
    {"request_timeout", &PoolLimits::request_timeout, live(zero_or_between(1ms, 24h))},
    {"keepalive", &PoolLimits::keepalive, drained(zero_or_between(1s, 9h))},
    {"unfinished_timeout", &PoolLimits::unfinished_timeout, live(zero_or_between(100ms, 24h))},
    {"client_idle_timeout", &PoolLimits::client_idle_timeout, live(zero_or_between(1ms, 8760h))},

    {"connections", &PoolLimits::connections, drained({1, 64})},
    {"user_connections", &PoolLimits::user_connections, live({1, 65536})},
    {"side_connections", &PoolLimits::side_connections, live({1, 1024})},
    {"pinned_connections", &PoolLimits::pinned_connections, live({1, 65536})},
    {"preconnect", &PoolLimits::preconnect, live()},
    {"reconnect_backoff", &PoolLimits::reconnect_backoff, live(between(1ms, 1h))},
    {"reconnect_backoff_max", &PoolLimits::reconnect_backoff_max, live(between(1ms, 1h))},

    {"probe_interval", &P::probe_interval, live(between(10ms, 1h))},
    {"probe_timeout", &P::probe_timeout, live(between(1ms, 1h))},
    {"probe_failures", &P::probe_failures, live({0, 1'000'000}), "eject_after"},
    {"on_eject", &P::on_eject, live()},
    {"readmit_after", &P::readmit_after, live({1, 100})},
    {"min_up", &P::min_up, live({0, 1'000'000})},

    {"max_clients", &PoolLimits::max_clients, live({1, 1'000'000})},
    {"max_pipeline", &PoolLimits::max_pipeline, live({1, 65536})},
    {"max_value", &PoolLimits::max_value, live({1, 512 * kMebibyte})},
    {"max_split", &PoolLimits::max_split, live({kKibibyte, 4096 * kMebibyte})},
    {"max_client_output", &PoolLimits::max_client_output, live({64 * kKibibyte, 4096 * kMebibyte})},
    {"slowlog_log_slower_than", &PoolLimits::slowlog_log_slower_than, live(between(0s, 24h))},
    {"slowlog_max_len", &PoolLimits::slowlog_max_len, live({0, link::kLongestSlowLog})},
    {"password", &P::password, {.validator = credential, .secret = true, .only = Protocol::kRedis}},
    {"users", &P::users, {.validator = acl_users, .secret = true}},
    {"wrong_password_rate", &PoolLimits::wrong_password_rate, live({0, 1'000'000})},
    {"check_script_keys", &PoolLimits::check_script_keys, {.only = Protocol::kRedis}},
    {"database", &PoolLimits::database, {.range = {0, 65535}, .only = Protocol::kRedis}},
    {"operator_commands", &P::operator_commands, {.only = Protocol::kMemcached}},
    {"compress_prefixes",
     &P::compress_prefixes,
     {.validator = listed_prefix, .may_be_empty = true}},
    {"compress_except", &P::compress_except, {.validator = listed_prefix, .may_be_empty = true}},
    {"compress", &P::compress, live()},
    {"compress_hashes", &P::compress_hashes, {.only = Protocol::kRedis}},
    {"encrypt_prefixes", &P::encrypt_prefixes, {.validator = listed_prefix, .may_be_empty = true}},
    {"encrypt_except", &P::encrypt_except, {.validator = listed_prefix, .may_be_empty = true}},
    {"encrypt_keys",
     &P::encrypt_keys,
     {.validator = encryption_key, .may_be_empty = true, .secret = true}},
    {"encrypt", &P::encrypt, live()},
    {"lease_prefixes",
     &P::lease_prefixes,
     {.validator = listed_prefix, .may_be_empty = true, .only = Protocol::kRedis}},
    {"lease_except",
     &P::lease_except,
     {.validator = listed_prefix, .may_be_empty = true, .only = Protocol::kRedis}},
    {"lease_wait", &PoolLimits::lease_wait, {.range = between(10ms, 1s), .only = Protocol::kRedis}},
    {"lease_timeout",
     &PoolLimits::lease_timeout,
     {.range = between(20ms, 5min), .only = Protocol::kRedis}},
    {"replay_deletes", &PoolLimits::replay_deletes, {.only = Protocol::kMemcached}},
    {"near_cache_prefixes",
     &P::near_cache_prefixes,
     {.validator = listed_prefix, .may_be_empty = true, .only = Protocol::kRedis}},
    {"near_cache_size",
     &PoolLimits::near_cache_size,
     {.range = {64 * kKibibyte, 65536 * kMebibyte}, .only = Protocol::kRedis}},
    {"near_cache_max_staleness",
     &PoolLimits::near_cache_max_staleness,
     {.range = between(10ms, 10s), .only = Protocol::kRedis}},
    {"near_cache_admit_after",
     &PoolLimits::near_cache_admit_after,
     {.range = {1, 1000}, .only = Protocol::kRedis}},
    {"rule", &P::rules, {.moves_keys = true}},
});

using R = RuleSettings;
template <>
constexpr auto kKeysOf<R> = std::to_array<Key<R>>({
    {"prefix", &R::prefix, {.validator = cluster::prefix_problem, .required = true}},
    {"consistency", &R::consistency},
    {"pool", &R::pool, {.validator = plain_text}},
});

using B = BackendSettings;
template <>
constexpr auto kKeysOf<B> = std::to_array<Key<B>>({
    {"address", &B::address, {.reload = Reload::kDrain, .required = true}},
    {"name", &B::name, {.validator = backend_name, .moves_keys = true}},
    {"weight",
     &B::weight,
     {.range = {1, 1'000'000},
      .range_note = "; with distribution \"ring\", the default, at most 1000",
      .moves_keys = true}},
    {"zone", &B::zone, {.validator = plain_text}},
    {"spare", &B::spare, {.moves_keys = true}},
    {"db", &B::db, {.reload = Reload::kDrain, .range = {0, 65535}, .only = Protocol::kRedis}},
    {"user", &B::user, {.reload = Reload::kDrain, .validator = credential}},
    {"password", &B::password, {.reload = Reload::kDrain, .validator = credential, .secret = true}},
    {"shard", &B::shard, {.validator = plain_text, .moves_keys = true}},
    {"replicate_from", &B::replicate_from, {.only = Protocol::kRedis}},
    {"tls", &B::tls, {.reload = Reload::kDrain, .validator = plain_text}},
});

// A key of twemproxy, Redis, memcached or HAProxy, and quorate's key for the same setting.
struct Foreign {
  std::string_view theirs;
  std::string_view ours;
};
constexpr std::array<Foreign, 45> kForeign{{
    {"servers", "backends"},
    {"nodes", "backends"},
    {"upstreams", "backends"},
    {"timeout", "request_timeout"},
    {"bind", "listen"},
    {"port", "listen"},
    {"unixsocket", "listen"},
    {"unixsocketperm", "unix_mode"},
    {"threads", "workers"},
    {"requirepass", "password"},
    {"redis_auth", "password"},
    {"redis_db", "db"},
    {"database", "db"},
    {"username", "user"},
    {"url", "address"},
    {"host", "address"},
    {"tcpkeepalive", "keepalive"},
    {"auto_eject_hosts", "on_eject"},
    {"server_failure_limit", "probe_failures"},
    {"server_connections", "connections"},
    {"client_connections", "max_clients"},
    {"loglevel", "level"},
    {"ssl", "tls"},
    {"cert", "certificate"},
    {"crt", "certificate"},
    {"cert_file", "certificate"},
    {"tls_cert_file", "certificate"},
    {"ssl_chain_cert", "certificate"},
    {"key_file", "key"},
    {"tls_key_file", "key"},
    {"ssl_key", "key"},
    {"tls_key_file_pass", "key_password"},
    {"cacert", "ca"},
    {"ca_file", "ca"},
    {"tls_ca_cert_file", "ca"},
    {"ssl_ca_cert", "ca"},
    {"tls_auth_clients", "clients"},
    {"ssl_verify_mode", "clients"},
    {"tls_auth_clients_user", "user_from"},
    {"tls_protocols", "min_version"},
    {"ssl_min_ver", "min_version"},
    {"tls_ciphers", "ciphers"},
    {"ciphersuites", "ciphers"},
    {"sni", "server_name"},
    {"verifyhost", "server_name"},
}};

template <class Owner>
bool has_key(std::string_view name) {
  return std::ranges::contains(keys_of<Owner>(), name, &Key<Owner>::name);
}

}  // namespace

template <class Owner>
std::span<const Key<Owner>> keys_of() {
  return kKeysOf<Owner>;
}
template std::span<const Key<Settings>> keys_of();
template std::span<const Key<LogSettings>> keys_of();
template std::span<const Key<AdminSettings>> keys_of();
template std::span<const Key<OperatorSettings>> keys_of();
template std::span<const Key<ClusterSettings>> keys_of();
template std::span<const Key<CredentialSettings>> keys_of();
template std::span<const Key<PoolSettings>> keys_of();
template std::span<const Key<BackendSettings>> keys_of();
template std::span<const Key<RuleSettings>> keys_of();
template std::span<const Key<TlsSettings>> keys_of();
template std::span<const Key<ListenerTable>> keys_of();

std::string_view foreign_key(std::string_view name) {
  std::string spelled(name);
  std::ranges::replace(spelled, '-', '_');
  for (const Foreign& foreign : kForeign) {
    if (foreign.theirs == spelled) return foreign.ours;
  }
  return {};
}

std::string table_of_key(std::string_view name) {
  if (has_key<Settings>(name)) return "the top of the file, above the first [table]";
  if (has_key<LogSettings>(name)) return "[log]";
  if (has_key<PoolSettings>(name)) return "[pool.NAME]";
  if (name == "tls") return "a listener, a backend, [admin] or [cluster]";
  if (has_key<ClusterSettings>(name)) return "[cluster]";
  if (has_key<BackendSettings>(name)) return "a backend";
  if (has_key<TlsSettings>(name)) return std::string(kTableOfTlsKeys);
  if (name == "prefix") return "[[pool.NAME.rule]]";
  return {};
}

std::string range_text(const Range& range, std::string (*text_of)(uint64_t)) {
  std::string text = text_of(range.least) + " to " + text_of(range.max);
  if (range.zero && range.least > 0) text += ", or " + text_of(0);
  return text;
}

}  // namespace quorate::config
