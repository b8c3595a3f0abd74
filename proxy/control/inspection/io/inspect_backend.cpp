#include "proxy/control/inspection/io/inspect_backend.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "backends/memcached/handshake.h"
#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/config/login.h"
#include "proxy/control/persistence/persistence_check.h"

namespace quorate::control {
namespace {

/// Returns the text of the reply. On an error, records the problem under `name`.
std::optional<std::string> ask_text(client::BlockingClient& server, const std::string& name,
                                    std::string_view command, Inspection& inspection) {
  server.send(command);
  const std::string bytes = server.receive(wire::hiredis_reply_size);
  const auto reply = wire::parse_with_hiredis(bytes);
  if (reply && !reply->is_error()) return reply->text;
  const std::string error(reply ? reply->text : "the reply is malformed");
  inspection.problem = name + ": " + (server.ok() ? error : server.problem());
  return std::nullopt;
}

/// Returns the text of INFO. The commands before it are sent singly, so a problem names its
/// command.
std::optional<std::string> log_in_and_ask_info(client::BlockingClient& server,
                                               const config::BackendSettings& backend,
                                               Inspection& inspection) {
  const auto passes = [&](const std::string& name, std::string_view command) {
    return ask_text(server, name, command, inspection).has_value();
  };
  const std::string login =
      client::login_request(config::Protocol::kRedis, backend.user, backend.password);
  const std::string select = wire::encode_command({"SELECT", std::to_string(backend.database())});
  if (!backend.password.empty() && !passes("AUTH", login)) return std::nullopt;
  if (backend.database() != 0 && !passes("SELECT", select)) return std::nullopt;
  if (!passes("PING", wire::encode_command({"PING"}))) return std::nullopt;
  return ask_text(server, "INFO", wire::encode_command({"INFO"}), inspection);
}

DiscoveryAnswer ask_node(client::BlockingClient& node, const config::Address& address) {
  const std::string info = node.exchange(wire::encode_command({"CLUSTER", "INFO"}));
  const std::string slots = node.exchange(wire::encode_command({"CLUSTER", "SLOTS"}));
  const std::string nodes = node.exchange(wire::encode_command({"CLUSTER", "NODES"}));
  return read_cluster({address.host, address.port}, info, slots, nodes);
}

DiscoveryAnswer ask_sentinel(client::BlockingClient& sentinel, const std::string& name) {
  const auto ask = [&](std::string_view subcommand) {
    return sentinel.exchange(wire::encode_command({"SENTINEL", subcommand, name}));
  };
  const std::string where = ask("GET-MASTER-ADDR-BY-NAME");
  const std::string primary = ask("MASTER");
  return read_sentinel(where, primary, ask("REPLICAS"));
}

constexpr size_t kLongestAnswer = 1024;

client::BlockingClient::ReplySize binary_reply_size(std::string_view bytes) {
  if (bytes.size() < wire::kBinaryHeaderBytes) return size_t{0};
  const size_t body = wire::read_binary_reply_header(bytes.data()).body_size;
  if (static_cast<uint8_t>(bytes[0]) != wire::kBinaryReplyMagic || body > kLongestAnswer) {
    return base::Failure{std::string("the answer is not memcached's binary protocol")};
  }
  const size_t size = wire::kBinaryHeaderBytes + body;
  return bytes.size() < size ? 0 : size;
}

/// Returns why the reply to the login is no success, or "".
std::string sasl_refusal(std::string_view reply) {
  using Status = wire::BinaryStatusCode;
  const Status status = wire::read_binary_reply_header(reply.data()).status;
  if (status == Status::kUnknownCommand) return "not enabled on this server";
  if (status == Status::kAuthError) return "user or password refused";
  return memcached::judge_greeting_reply(link::Flavor::kMemcachedBinary, reply).refusal;
}

// SASL exists in the binary protocol only.
Inspection inspect_binary(client::BlockingClient& server, const config::BackendSettings& backend) {
  const link::Greeting greeting = memcached::greeting(
      link::Flavor::kMemcachedBinary, {.user = backend.user, .password = backend.password});
  server.send(greeting.bytes);
  if (greeting.replies > 1) {
    const std::string login = server.receive(binary_reply_size);
    const std::string refusal = server.ok() ? sasl_refusal(login) : server.problem();
    if (!refusal.empty()) return {.problem = "SASL: " + refusal};
  }
  const std::string version = server.receive(binary_reply_size);
  if (!server.ok()) return {.problem = server.problem()};
  const auto verdict = memcached::judge_greeting_reply(link::Flavor::kMemcachedBinary, version);
  return {.problem = verdict.refusal, .version = verdict.server_version};
}

Inspection inspect_text(client::BlockingClient& server) {
  constexpr std::string_view kAnswer = "VERSION ";
  const std::string reply = server.exchange("version\r\n");
  const std::string line = reply.substr(0, std::min(reply.find_first_of("\r\n"), kLongestAnswer));
  if (line.starts_with(kAnswer)) return {.version = line.substr(kAnswer.size())};
  return {.problem = "version: " + (server.ok() ? line : server.problem())};
}

/// Returns true for a memcached with an auth file (-Y): it has no SASL, and takes the login as
/// text.
bool wants_text_login(const config::Address& address, base::Duration timeout) {
  const client::BlockingClient server(address, config::Protocol::kMemcached, {}, timeout);
  return !server.ok() && server.problem() == "CLIENT_ERROR unauthenticated";
}

Inspection inspect_with_text_login(const config::BackendSettings& backend, base::Duration timeout) {
  const auto server = client::log_in(backend, config::Protocol::kMemcached, timeout);
  return {.problem = server.ok() ? "" : server.problem(), .version = server.version()};
}

bool shakes_hands(config::Address address, base::Duration timeout) {
  address.tls = client::unverified_tls();
  const auto socket = client::BlockingSocket::connect(address, timeout);
  return socket.ok() || base::tells_of(socket.error().text, base::ErrorKind::kTlsCertificate);
}

bool answers_in_plain_text(config::Address address, base::Duration timeout) {
  address.tls = {};
  auto socket = client::BlockingSocket::connect(address, timeout);
  std::string first;
  // Both protocols reply with text, if only with an error. An alert begins with a control byte.
  return socket.ok() && !socket.value().send("PING\r\n") && !socket.value().receive(1, first) &&
         first[0] > ' ';
}

ServerConfig inspect_config(const config::PoolSettings& pool,
                            const config::BackendSettings& backend, base::Duration timeout) {
  auto server = client::log_in(backend, pool.protocol, timeout);
  server.set_max_reply_bytes(limits::kMiB);
  if (pool.protocol == config::Protocol::kMemcached) {
    const std::string stats = server.exchange("stats\r\n");
    return read_memcached_config(stats, server.exchange("stats settings\r\n"));
  }
  RedisConfigReader reader;
  const redis::CommandNames names{pool.rename_commands};
  const std::string info = server.exchange(wire::encode_command({wire::own_spelling("INFO")}));
  reader.on_replies(server.exchange(reader.on_info(info, names)));
  ServerConfig config = reader.config();
  if (backend.database() != 0) server.ask({"SELECT", std::to_string(backend.database())});
  config.note_cursor(
      server.exchange(wire::encode_command({wire::own_spelling("SCAN"), "0", "COUNT", "1"})));
  return config;
}

}  // namespace

Inspection inspect_redis(const config::BackendSettings& backend, RedisRole needed,
                         base::Duration timeout) {
  client::BlockingClient server(backend.address, config::Protocol::kRedis, timeout);
  if (!server.ok()) return {.problem = server.problem()};
  server.set_max_reply_bytes(limits::kMiB);
  Inspection inspection{.peer = server.peer()};
  const auto reply = log_in_and_ask_info(server, backend, inspection);
  if (!reply) return inspection;
  const redis::Info info(*reply);
  const ServerFacts facts = facts_in(info);
  inspection.problem = refusal_for(facts, needed).value_or("");
  inspection.version = facts.version;
  inspection.run_id = facts.run_id;
  inspection.role = facts.kind == ServerKind::kSentinel ? "sentinel" : info["role"];
  inspection.eviction_policy = info["maxmemory_policy"];
  return inspection;
}

cluster::Persistence inspect_persistence(const config::PoolSettings& pool,
                                         const config::BackendSettings& backend) {
  if (pool.protocol != config::Protocol::kRedis) return cluster::Persistence::kNone;
  auto server = client::log_in(backend, pool.protocol, pool.limits.connect_timeout);
  const std::vector<std::string> replies =
      server.exchange(ask_for_persistence({pool.rename_commands}));
  return server.ok() ? configured_persistence(replies) : cluster::Persistence::kUnknown;
}

config::BackendSettings discovered_backend(const config::PoolSettings& pool,
                                           const config::Address& address) {
  const config::Login login = config::login_for(pool, address);
  config::BackendSettings backend = pool.backends.front();
  backend.address = config::with_tls(pool, address);
  backend.user = login.user;
  backend.password = login.password;
  return backend;
}

std::vector<config::BackendSettings> discovered_backends(const config::PoolSettings& pool,
                                                         const FoundServers& found) {
  std::vector<config::BackendSettings> servers;
  for (const FoundPrimary& primary : found.primaries) {
    servers.push_back(discovered_backend(pool, {primary.address.host, primary.address.port}));
    for (const ServerAddress& replica : primary.replicas)
      servers.push_back(discovered_backend(pool, {replica.host, replica.port}));
  }
  return servers;
}

std::vector<ComparedServer> inspect_configs(const config::PoolSettings& pool,
                                            std::span<const config::BackendSettings> servers,
                                            base::Duration timeout, base::Instant end) {
  constexpr size_t kMaxConfigThreads = 8;
  std::vector<ComparedServer> found(servers.size());
  std::atomic<size_t> next{0};
  const auto work = [&] {
    for (size_t i = next++; i < servers.size(); i = next++) {
      const bool is_secret = servers[i].secrets.contains("address");
      found[i].address = is_secret ? "(secret)" : servers[i].address.text();
      found[i].has_db = servers[i].db.has_value();
      if (common::monotonic_now() < end)
        found[i].config = inspect_config(pool, servers[i], timeout);
    }
  };
  std::vector<std::jthread> threads;
  while (threads.size() < std::min(kMaxConfigThreads, servers.size())) threads.emplace_back(work);
  threads.clear();
  return found;
}

/// The seed is asked what the running proxy would ask.
Inspection inspect_seed(const config::PoolSettings& pool, const config::Address& address) {
  const bool is_cluster = pool.discovery == config::Discovery::kCluster;
  config::BackendSettings seed = discovered_backend(pool, address);
  if (!is_cluster) {
    seed.user = pool.sentinel_user;
    seed.password = pool.sentinel_password;
    seed.db.reset();
  }
  Inspection inspection =
      inspect_redis(seed, is_cluster ? RedisRole::kClusterNode : RedisRole::kSentinel,
                    pool.limits.connect_timeout);
  if (!inspection.ok()) return inspection;
  client::BlockingClient server(address, pool.protocol,
                                {.user = seed.user, .password = seed.password},
                                pool.limits.connect_timeout);
  auto answer = is_cluster ? ask_node(server, address) : ask_sentinel(server, pool.sentinel_name);
  inspection.problem = server.ok() ? answer.problem : server.problem();
  if (inspection.ok() && !answer.certain) inspection.problem = "its cluster_state is not ok";
  inspection.servers = std::move(answer.found);
  return inspection;
}

Inspection inspect_memcached(const config::BackendSettings& backend, base::Duration timeout) {
  client::BlockingClient server(backend.address, config::Protocol::kMemcached, timeout);
  if (!server.ok()) return {.problem = server.problem()};
  server.set_max_reply_bytes(wire::kBinaryHeaderBytes + kLongestAnswer);
  Inspection inspection =
      backend.user.empty() ? inspect_text(server) : inspect_binary(server, backend);
  // A server with an auth file is silent, or takes a byte of the login for the end of a line.
  if (!backend.user.empty() && !server.ok() && wants_text_login(backend.address, timeout))
    inspection = inspect_with_text_login(backend, timeout);
  inspection.peer = server.peer();
  return inspection;
}

/// A server that has not answered in time would not answer further questions either.
void add_advice_on_tls(const config::Address& address, base::Duration timeout, Inspection& found) {
  const bool is_silent =
      !address.tls && base::tells_of(found.problem, base::ErrorKind::kNoAnswerWithin);
  if (found.ok() || !found.version.empty() || is_silent) return;
  const bool is_plain = answers_in_plain_text(address, timeout);
  if (address.tls && is_plain)
    found.problem +=
        "; the server has no TLS on this port: name its TLS port, or set tls = \"none\"";
  if (!address.tls && !is_plain && shakes_hands(address, timeout))
    found.problem += "; the server has TLS on this port: set backend_tls";
}

std::string tls_text(const tls::Peer& peer) {
  if (peer.version.empty()) return "-";
  const std::string agreed = peer.version + " " + peer.cipher;
  if (!peer.certificate) return agreed + ", not verified";
  const std::string expiry = base::format_date(peer.certificate->not_after);
  return agreed + ", expires " + expiry.substr(0, expiry.find(' '));
}

}  // namespace quorate::control
