// The inspection of a Redis server, and of a seed: it is asked what the running proxy would ask.
#include <optional>
#include <string_view>
#include <utility>

#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/blocking_client.h"
#include "proxy/config/login.h"
#include "proxy/control/inspection/io/inspect_backend.h"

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
  const std::string select = wire::encode_command({"SELECT", std::to_string(backend.db)});
  if (!backend.password.empty() && !passes("AUTH", login)) return std::nullopt;
  if (backend.db != 0 && !passes("SELECT", select)) return std::nullopt;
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

config::BackendSettings discovered_backend(const config::PoolSettings& pool,
                                           const config::Address& address) {
  const config::Login login = config::login_for(pool, address);
  config::BackendSettings backend = pool.backends.front();
  backend.address = config::with_tls(pool, address);
  backend.user = login.user;
  backend.password = login.password;
  return backend;
}

Inspection inspect_seed(const config::PoolSettings& pool, const config::Address& address) {
  const bool is_cluster = pool.discovery == config::Discovery::kCluster;
  config::BackendSettings seed = discovered_backend(pool, address);
  if (!is_cluster) {
    seed.user = pool.sentinel_user;
    seed.password = pool.sentinel_password;
    seed.db = 0;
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

}  // namespace quorate::control
