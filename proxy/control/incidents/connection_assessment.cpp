// The incident of servers that are near their limit of connections, or would be after a failover.
// Pure; assess() calls it.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "proxy/control/incidents/assessments.h"
#include "proxy/control/incidents/causes.h"

namespace quorate::control {

namespace {

constexpr uint64_t kConnectionPercent = 80;
constexpr size_t kShownConnectionNeeds = 8;

/// The connections that one server must have room for.
struct ConnectionNeed {
  const relay::BackendPlan* server;
  ConnectionUse use;
  uint64_t needed;
  const relay::BackendPlan* failed = nullptr;  ///< `needed` holds if this server fails

  double share() const {
    return static_cast<double>(needed) / static_cast<double>(std::max<uint64_t>(use.max, 1));
  }
  bool is_high() const {
    return use.is_full || (use.max != 0 && share() * 100 >= double{kConnectionPercent});
  }
  /// Counts the clients of `other`, if that fails. With `are_connected`, its proxies already have
  /// their shared connections to this server.
  void take_over(const ConnectionNeed& other, bool are_connected) {
    const uint64_t theirs = other.use.connections;
    const uint64_t after = are_connected ? theirs : use.connections + theirs;
    if (after <= needed) return;
    needed = after;
    failed = other.server;
  }
  std::string line() const {
    if (use.is_full) return server->label + "  refuses new connections";
    return fmt::format("{}  {} of {} connections", server->label, use.connections, use.max) +
           (failed != nullptr ? fmt::format(", and {} if {} fails", needed, failed->label) : "");
  }
};
using ConnectionNeeds = std::map<cluster::BackendId, ConnectionNeed>;

bool may_be_promoted(const cluster::ClusterMap& map, const relay::BackendPlan& server) {
  const auto agreed = map.backends.find(server.serial);
  const auto* shard = agreed != map.backends.end() ? shard_of(map, agreed->second) : nullptr;
  return shard == nullptr || std::ranges::any_of(shard->replicas, [&](const auto& replica) {
           return replica.server.backend == server.serial && replica.is_promotable;
         });
}

void count_promotions(const Situation& situation, const relay::PoolPlan& pool,
                      ConnectionNeeds& needs) {
  // The proxies themselves write to the replicas of a memcached shard.
  const bool is_memcached = pool.protocol == cluster::Protocol::kMemcached;
  const auto count = [&](cluster::BackendId primary, const std::vector<cluster::BackendId>& ids) {
    if (!needs.contains(primary)) return;
    for (const cluster::BackendId id : ids) {
      const auto replica = needs.find(id);
      if (replica == needs.end() || !may_be_promoted(situation.map, *replica->second.server))
        continue;
      // The last reading of a former primary still has the clients that have moved.
      if (is_memcached || replica->second.use.is_replica)
        replica->second.take_over(needs.at(primary), is_memcached);
    }
  };
  for (const relay::ShardPlan& shard : pool.shards) count(shard.primary, shard.replicas);
  for (size_t node = 0; pool.follows_servers && node < pool.replicas.size(); ++node)
    count(pool.nodes[node], pool.replicas[node]);
}

void count_stand_ins(const Situation& situation, const relay::PoolPlan& pool,
                     ConnectionNeeds& needs) {
  const cluster::Pool* agreed = situation.map.find_pool(pool.name);
  if (agreed == nullptr || pool.is_quorum() || !pool.shards.empty()) return;
  const ConnectionNeed* busiest = nullptr;
  for (const auto& [id, need] : needs) {
    const bool is_busier = busiest == nullptr || need.use.connections > busiest->use.connections;
    if (is_busier && pool.holders.contains(id)) busiest = &need;
  }
  if (busiest == nullptr) return;
  for (auto& [id, need] : needs) {
    const auto backend = situation.map.backends.find(need.server->serial);
    if (pool.holders.contains(id)) {
      if (agreed->spec.on_eject == cluster::OnEject::kRehash) need.take_over(*busiest, true);
    } else if (backend != situation.map.backends.end() && backend->second.spec.spare) {
      need.take_over(*busiest, false);
    }
  }
}

}  // namespace

std::optional<Finding> assess_connections(const Situation& situation, const relay::PoolPlan& pool) {
  ConnectionNeeds needs;
  for (const auto& [id, use] : situation.connections) {
    const relay::BackendPlan* server = situation.plan.find_backend(id);
    if (server == nullptr || server->pool != pool.id) continue;
    const BackendCondition* condition = situation.backends.find(id);
    if (condition != nullptr && !condition->is_unusable())
      needs.emplace(id, ConnectionNeed{server, use, use.connections});
  }
  count_promotions(situation, pool, needs);
  count_stand_ins(situation, pool, needs);
  std::vector<ConnectionNeed> high;
  for (const auto& [id, need] : needs) {
    if (need.is_high()) high.push_back(need);
  }
  if (high.empty()) return std::nullopt;
  std::stable_partition(high.begin(), high.end(),
                        [](const ConnectionNeed& one) { return one.use.is_full; });

  const ConnectionNeed& first = high.front();
  const char* limit = pool.protocol == cluster::Protocol::kRedis ? "maxclients" : "max_connections";
  // Only the details have numbers, because each change of the other texts goes to all proxies.
  Incident incident{.kind = IncidentKind::kConnectionLimit,
                    .pool = pool.name,
                    .backend = high.size() == 1 ? first.server->label : "",
                    .what = "has little room for more connections",
                    .why = first.use.is_full
                               ? fmt::format("{} is at its {}", first.server->label, limit)
                               : fmt::format("{} needs {} % of its {} or more{}",
                                             first.server->label, kConnectionPercent, limit,
                                             first.failed != nullptr ? " after a failover" : "")};
  advise_of_connections(pool, incident);
  for (size_t i = 0; i < std::min(high.size(), kShownConnectionNeeds); ++i)
    incident.details.push_back(high[i].line());
  return Finding{std::move(incident)};
}

}  // namespace quorate::control
