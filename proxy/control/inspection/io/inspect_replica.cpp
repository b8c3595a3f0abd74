// The part of an inspection for the servers of pools with copies. It asks and judges by the same
// code as the cluster's leader.
#include <algorithm>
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

failover::Capabilities try_commands(client::BlockingClient& connection, cluster::Consistency mode,
                                    const redis::CommandNames& names) {
  const std::string begun = connection.exchange(redis::kBeginTrial);
  if (!connection.ok()) return {};
  if (auto refusal = redis::refusal_of_trial(begun)) return {*refusal};
  return redis::read_trial(mode, connection.exchange(redis::trial_commands(mode, names)));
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
                                 const config::BackendSettings& backend, bool accepts_sentinel,
                                 ShardServerInfo& facts) {
  const redis::CommandNames names{pool.rename_commands};
  if (!backend.replicate_from)
    facts.serves_replicas_with_tls = static_cast<bool>(backend.address.tls);
  facts.replicates_with_tls =
      connection.ask({names("CONFIG"), "GET", "tls-replication"}).text_of("tls-replication") ==
      "yes";
  auto poll =
      redis::read_poll({}, connection.exchange(redis::commands_of(failover::Poll(), names)));
  if (!poll.ok()) return poll.error();
  const bool has_migrated = poll.value().has_migration_fence;
  failover::ServerState& seen = facts.seen.emplace(std::move(poll).value().server_state);
  seen.view = seen.mark.view;
  if (accepts_sentinel) seen.has_sentinel = false;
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
  const wire::RespTree count = connection.ask({words.begin(), words.end()});
  return count.kind != wire::RespTree::Kind::kInteger || count.integer != 0;
}

std::string inspect_quorum_server(client::BlockingClient& connection,
                                  const config::PoolSettings& pool,
                                  const config::BackendSettings& backend) {
  const redis::Identity who = redis::read_identity(connection.ask({"INFO"}).text);
  redis::Pipeline questions;
  redis::ask_for_migration_fence(questions);
  redis::ask_for_mark(questions);
  const std::vector<std::string> replies = connection.exchange(questions);
  const bool has_migrated = redis::has_migration_fence(replies[0]);
  cluster::DataMark mark = redis::mark_in(replies[1]).value_or(cluster::DataMark());
  const bool has_ids = cluster::has_data_ids(wire::tree_of(replies[1]).text);
  const uint64_t own_keys = (mark.origin || has_ids ? 1 : 0) + (has_migrated ? 1 : 0) +
                            (redis::has_sequence_key(replies[0]) ? 1 : 0);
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
  if (connection.exchange("stats settings\r\n").contains("STAT flush_enabled no\r\n")) {
    return "refuses flush_all, which a replica needs: start it without -F";
  }
  const auto mark = read_mark(connection, config::Protocol::kMemcached);
  return mark ? refusal_for_origin(pool, backend, mark->origin) : "";
}

void inspect_replica(const config::PoolSettings& pool, const config::BackendSettings& backend,
                     bool accepts_sentinel, Inspection& inspection) {
  auto connection = client::log_in(backend, pool.protocol, pool.limits.connect_timeout);
  if (pool.protocol == config::Protocol::kMemcached) {
    // A server that demands SASL takes no text, and is not asked further.
    inspection.problem = inspect_cache_server(connection, pool, backend);
    return;
  }
  client::name_as_inspector(connection);
  inspection.problem = pool.is_quorum() ? inspect_quorum_server(connection, pool, backend)
                                        : inspect_shard_server(connection, pool, backend,
                                                               accepts_sentinel, inspection.shard);
  if (!connection.ok()) inspection.problem = connection.problem();
}

/// Each server of a shard may become a replica of each other one.
std::string why_tls_differs(const Inspection& server, std::span<Inspection* const> shard) {
  for (const Inspection* other : shard) {
    const std::optional<bool> needed = other->shard.serves_replicas_with_tls;
    if (other == &server || !needed || *needed == server.shard.replicates_with_tls) continue;
    return *needed ? "needs `tls-replication yes` to replicate from a server with TLS"
                   : "has `tls-replication yes`, but another server of its shard is listed without "
                     "TLS: give that one its TLS port in replicate_from";
  }
  return {};
}

/// Returns the server that is the primary, or would be the first one.
Inspection& primary_among(std::span<Inspection* const> servers) {
  Inspection* primary = servers.front();
  for (Inspection* one : servers) {
    if (!one->shard.seen || one->shard.seen->is_replica) continue;
    const failover::ServerState& seen = *one->shard.seen;
    const std::optional<failover::ServerState>& best = primary->shard.seen;
    const bool is_better = best && !best->is_replica
                               ? seen.view > best->view || (!best->has_data() && seen.keys != 0)
                               : seen.view != 0;
    if (is_better) primary = one;
  }
  return *primary;
}

/// After a failover the two servers have each other's role.
void compare_backwards(Inspection& primary, Inspection& replica) {
  const failover::ServerState& promoted = *replica.shard.seen;
  const failover::ServerState& former = *primary.shard.seen;
  if (promoted.settings.priority == 0) {
    replica.note = "has replica-priority 0, and is never promoted";
    return;
  }
  const std::string after = "would be the only copy after a failover, as the other server then ";
  if (auto words = refusal_for_memory(promoted.settings, former.settings)) {
    replica.problem = after + *words;
  } else if (words = refusal_for_software(promoted, former); words) {
    replica.note = after + *words;  // this is the right order of an upgrade
  }
}

}  // namespace

void compare_servers_of_shard(std::span<Inspection* const> servers, Inspection* known_primary) {
  for (Inspection* server : servers) {
    if (server->ok()) server->problem = why_tls_differs(*server, servers);
  }
  Inspection& primary = known_primary != nullptr ? *known_primary : primary_among(servers);
  if (!primary.shard.seen) return;
  failover::ServerState source = *primary.shard.seen;
  if (primary.ok() && source.is_replica && source.view == 0) {
    primary.problem = "is a replica: list the primary first in its shard";
    return;
  }
  // The primary's own line tells its problems.
  source.capabilities.refusal = source.first_error = {};
  source.has_sentinel = source.is_cluster = false;
  const cluster::Shard shard{.view = cluster::kMaxShardNumber};
  for (Inspection* server : servers) {
    if (server == &primary || !server->ok()) continue;
    const cluster::Origin& found = server->shard.seen->mark.origin;
    server->problem = found && source.mark.origin && found != source.mark.origin
                          ? "has the data of " + to_string(found, source.mark.origin.cluster) +
                                ", unlike its primary"
                          : refusal_for_join(shard, source, {}, *server->shard.seen).value_or("");
    if (server->ok() && primary.ok() && known_primary == nullptr)
      compare_backwards(primary, *server);
  }
}

void inspect_for_lists(const config::PoolSettings& pool, const config::BackendSettings& backend,
                       Inspection& found) {
  const redis::Pipeline commands = redis::list_trial_commands(pool.policies());
  if (!found.ok() || commands.count() == 0) return;
  auto connection = client::log_in(backend, pool.protocol, pool.limits.connect_timeout);
  client::name_as_inspector(connection);
  const std::vector<std::string> replies = connection.exchange(commands);
  found.problem = connection.ok() ? redis::read_list_trial(commands, replies).value_or("")
                                  : connection.problem();
}

Inspection inspect_server(const config::PoolSettings& pool, const config::BackendSettings& backend,
                          bool accepts_sentinel) {
  const base::Duration timeout = pool.limits.connect_timeout;
  const RedisRole role = pool.has_shards() ? RedisRole::kShardServer : RedisRole::kPrimary;
  Inspection found = pool.protocol == config::Protocol::kRedis
                         ? inspect_redis(backend, role, timeout)
                         : inspect_memcached(backend, timeout);
  if (found.ok() && (pool.has_shards() || pool.is_quorum()))
    inspect_replica(pool, backend, accepts_sentinel, found);
  inspect_for_lists(pool, backend, found);
  return found;
}

}  // namespace quorate::control
