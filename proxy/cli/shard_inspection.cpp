#include "proxy/cli/shard_inspection.h"

#include <algorithm>
#include <optional>
#include <string>

namespace quorate::cli {
namespace {

std::string why_it_cannot_follow(const Inspection& server, const Inspection& primary) {
  const ShardFacts& own = server.shard;
  const bool has_primarys_data = own.has_view || own.history == primary.shard.history;
  if (own.has_keys && !has_primarys_data) {
    return "has keys of its own, which following would delete: a new follower must be empty";
  }
  const uint64_t needed = primary.shard.max_memory;
  if (own.max_memory != 0 && (needed == 0 || own.max_memory < needed)) {
    return "has a smaller maxmemory than the primary: it would lose keys when it leads";
  }
  if (own.max_memory != 0 && server.eviction_policy != primary.eviction_policy) {
    return "has another maxmemory-policy than the primary";
  }
  return {};
}

/// Each server of a shard may have to follow each other one.
std::string why_tls_differs(const Inspection& server, std::span<Inspection* const> shard) {
  for (const Inspection* other : shard) {
    const std::optional<bool> needed = other->shard.leads_with_tls;
    if (other == &server || !needed || *needed == server.shard.follows_with_tls) continue;
    return *needed ? "needs `tls-replication yes` to follow a server with TLS"
                   : "has `tls-replication yes`, but another server of its shard is listed without "
                     "TLS: give that one its TLS port in replicate_from";
  }
  return {};
}

}  // namespace

void compare_servers_of_shard(std::span<Inspection* const> servers) {
  for (Inspection* server : servers) {
    if (server->ok()) server->problem = why_tls_differs(*server, servers);
  }
  // The first server leads a new shard. In a shard that runs already, another one may lead by now.
  const auto leader = std::ranges::find_if(
      servers, [](const Inspection* one) { return one->role == "master" && one->shard.has_view; });
  Inspection& primary = leader != servers.end() ? **leader : *servers.front();
  if (primary.version.empty()) return;
  if (primary.ok() && primary.role != "master" && !primary.shard.has_view) {
    primary.problem = "is a replica: list the primary first in its shard";
    return;
  }
  for (Inspection* server : servers) {
    if (server != &primary && server->ok())
      server->problem = why_it_cannot_follow(*server, primary);
  }
}

}  // namespace quorate::cli
