#include "proxy/cli/shard_inspection.h"

#include <algorithm>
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

}  // namespace

void compare_servers_of_shard(std::span<Inspection* const> servers) {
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
