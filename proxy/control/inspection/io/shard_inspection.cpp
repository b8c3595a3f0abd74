#include "proxy/control/inspection/io/shard_inspection.h"

#include <algorithm>
#include <optional>
#include <string>

#include "consensus/failover/admission.h"

namespace quorate::control {
namespace {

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

}  // namespace quorate::control
