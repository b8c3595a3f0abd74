// The part of an inspection for the servers of pools with copies. It asks and judges by the same
// code as the cluster's leader.
#include <utility>
#include <vector>

#include "backends/redis/identity.h"
#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/requirements.h"
#include "backends/redis/shard_poll.h"
#include "consensus/failover/admission.h"
#include "proxy/client/blocking_client.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/inspection/io/search_marks.h"

namespace quorate::control {
namespace {

std::vector<std::string> ask_all(client::BlockingClient& connection,
                                 const redis::Pipeline& commands) {
  connection.send(commands.bytes);
  std::vector<std::string> replies;
  while (replies.size() < commands.count()) replies.push_back(connection.receive());
  return replies;
}

failover::Capabilities try_commands(client::BlockingClient& connection, cluster::Consistency mode,
                                    const redis::CommandNames& names) {
  connection.send(redis::kBeginTrial);
  const std::string begun = connection.receive();
  if (!connection.ok()) return {};
  if (auto refusal = redis::refusal_of_trial(begun)) return {*refusal};
  return redis::read_trial(mode, ask_all(connection, redis::trial_commands(mode, names)));
}

/// The file does not know the cluster's id, so only the names are compared. A name that the file
/// lacks is no problem: a shard keeps the name of a first server that was replaced.
std::string refusal_for_origin(const config::PoolSettings& pool,
                               const config::BackendSettings& backend,
                               const cluster::Origin& found) {
  const bool is_of_other = std::ranges::any_of(pool.backends, [&](const auto& other) {
    return other.shard_name() == found.part && found.part != backend.shard_name();
  });
  if (!found || (found.pool == pool.name && !is_of_other)) return {};
  return "has the data of " + to_string(found, found.cluster) + ", but it is listed for " +
         std::string(backend.shard_name()) + " of pool " + pool.name;
}

std::string first_of(std::initializer_list<std::string> problems) {
  for (const std::string& problem : problems) {
    if (!problem.empty()) return problem;
  }
  return {};
}

std::string inspect_shard_server(client::BlockingClient& connection,
                                 const config::PoolSettings& pool,
                                 const config::BackendSettings& backend, ShardServerInfo& facts) {
  const redis::CommandNames names{pool.rename_commands};
  if (!backend.replicate_from)
    facts.serves_replicas_with_tls = static_cast<bool>(backend.address.tls);
  facts.replicates_with_tls =
      connection.ask({names("CONFIG"), "GET", "tls-replication"}).ends_with("\r\nyes\r\n");
  auto poll =
      redis::read_poll({}, ask_all(connection, redis::commands_of(failover::Poll(), names)));
  if (!poll.ok()) return poll.error();
  const bool has_migrated = poll.value().has_migration_fence;
  failover::ServerState& seen = facts.seen.emplace(std::move(poll).value().server_state);
  seen.view = seen.mark.view;
  if (seen.software.release < 602) return "is too old: a shard needs Redis 6.2 or newer";
  seen.capabilities = try_commands(connection, cluster::Consistency::kAll, names);
  // The mark of a server that a migration has emptied protects no keys.
  if (has_migrated && seen.keys == 0) seen.mark.origin = {};
  return first_of(
      {seen.capabilities.refusal, seen.first_error.empty() ? "" : "refuses " + seen.first_error,
       refusal_for_role(seen).value_or(""), refusal_for_origin(pool, backend, seen.mark.origin)});
}

/// Release 0.2.0 has left a fence on its servers, but no mark.
bool has_fence(client::BlockingClient& connection) {
  std::vector<std::string> words = {"EXISTS"};
  for (uint32_t serial = 1; serial <= 4 * cluster::kMaxPools; ++serial) {
    words.push_back(redis::acceptor::fence_key(cluster::PoolSerial{serial}));
  }
  redis::Pipeline question;
  question.add(std::vector<std::string_view>(words.begin(), words.end()));
  return ask_all(connection, question).front() != ":0\r\n";
}

std::string inspect_quorum_server(client::BlockingClient& connection,
                                  const config::PoolSettings& pool,
                                  const config::BackendSettings& backend) {
  const redis::Identity who = redis::read_identity(connection.ask({"INFO"}));
  redis::Pipeline questions;
  redis::ask_for_migration_fence(questions);
  redis::ask_for_mark(questions.bytes);
  const bool has_migrated = redis::has_migration_fence(ask_all(connection, questions).front());
  cluster::DataMark mark = redis::mark_in(connection.receive()).value_or(cluster::DataMark());
  const uint64_t own_keys = (mark.origin ? 1 : 0) + (has_migrated ? 1 : 0);
  if (has_migrated && who.all_keys <= own_keys) mark.origin = {};
  const bool has_other_keys = who.keys > own_keys && (mark.view != 0 || !has_fence(connection));
  return first_of(
      {refusal_for(who).value_or(""),
       try_commands(connection, cluster::Consistency::kQuorum, {}).refusal,
       refusal_for_origin(pool, backend, mark.origin),
       has_other_keys ? "has keys, and a quorum pool needs empty servers: use another server, or " +
                            cluster::advice_to_flush(who.all_keys - own_keys)
                      : ""});
}

std::string inspect_cache_server(client::BlockingClient& connection,
                                 const config::PoolSettings& pool,
                                 const config::BackendSettings& backend) {
  const auto lines_of = [&](const std::string& request) {
    connection.send(request);
    std::string reply;
    for (int lines = 0; lines < 1000 && connection.ok() && !reply.ends_with("END\r\n"); ++lines) {
      reply += connection.receive();
    }
    return reply;
  };
  if (lines_of("stats settings\r\n").find("STAT flush_enabled no\r\n") != std::string::npos) {
    return "refuses flush_all, which a replica needs: start it without -F";
  }
  const auto mark = read_mark(connection, config::Protocol::kMemcached);
  return mark ? refusal_for_origin(pool, backend, mark->origin) : "";
}

void inspect_replica(const config::PoolSettings& pool, const config::BackendSettings& backend,
                     Inspection& inspection) {
  client::BlockingClient connection(backend.address, pool.protocol,
                                    {.user = backend.user, .password = backend.password},
                                    pool.limits.connect_timeout);
  if (pool.protocol == config::Protocol::kMemcached) {
    // A server that demands SASL takes no text, and is not asked further.
    inspection.problem = inspect_cache_server(connection, pool, backend);
    return;
  }
  inspection.problem = pool.is_quorum()
                           ? inspect_quorum_server(connection, pool, backend)
                           : inspect_shard_server(connection, pool, backend, inspection.shard);
  if (!connection.ok()) inspection.problem = connection.problem();
}

}  // namespace

void inspect_for_lists(const config::PoolSettings& pool, const config::BackendSettings& backend,
                       Inspection& found) {
  const redis::Pipeline commands = redis::list_trial_commands(pool.policies());
  if (!found.ok() || commands.count() == 0) return;
  client::BlockingClient connection(backend.address, pool.protocol,
                                    {.user = backend.user, .password = backend.password},
                                    pool.limits.connect_timeout);
  const std::vector<std::string> replies = ask_all(connection, commands);
  found.problem = connection.ok() ? redis::read_list_trial(commands, replies).value_or("")
                                  : connection.problem();
}

Inspection inspect_server(const config::PoolSettings& pool,
                          const config::BackendSettings& backend) {
  const base::Duration timeout = pool.limits.connect_timeout;
  const RedisRole role = pool.has_shards() ? RedisRole::kShardServer : RedisRole::kPrimary;
  Inspection found = pool.protocol == config::Protocol::kRedis
                         ? inspect_redis(backend, role, timeout)
                         : inspect_memcached(backend, timeout);
  if (found.ok() && (pool.has_shards() || pool.is_quorum())) inspect_replica(pool, backend, found);
  inspect_for_lists(pool, backend, found);
  return found;
}

}  // namespace quorate::control
