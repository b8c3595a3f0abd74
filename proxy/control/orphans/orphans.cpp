#include "proxy/control/orphans/orphans.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"
#include "backends/redis/lease_script.h"
#include "backends/redis/pipeline.h"
#include "backends/wire/redis_commands.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/config/settings.h"
#include "proxy/control/mutation.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// Returns true if a node's `db` has kept the pool's clients from the other databases of all nodes.
bool keeps_clients_in_one(const relay::ServingPlan& plan, const relay::PoolPlan& pool) {
  const bool is_cleaning = pool.migration.state == cluster::MigrationState::kCleaning;
  return std::ranges::any_of(pool.nodes, [&](cluster::BackendId node) {
    return (is_cleaning || !pool.is_off_ring(node)) && plan.backends[node]->has_one_database();
  });
}

/// Returns true if the plan of a running migration has promised to leave the other databases alone.
bool migrates_one_database(const cluster::ClusterMap& map, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = map.find_pool(pool.name);
  return agreed != nullptr && agreed->migration && agreed->migration->has_one_database;
}

/// Returns a field of a line of CLIENT LIST. No value has a space.
std::string_view client_field(std::string_view line, std::string_view name) {
  while (!line.empty()) {
    std::string_view value = base::cut_at(line, ' ');
    if (base::cut_at(value, '=') == name) return value;
  }
  return {};
}

/// The probes of the proxies have no name, and read marks by the commands that do not count here.
bool is_use_of_keys(std::string_view command) {
  const auto table = wire::redis_command_table();
  const auto spec = std::ranges::find(table, command, &wire::CommandSpec::name);
  return spec != table.end() && spec->key_spec_count != 0 && command != "getrange" &&
         command != "zscore" && command != "exists" && command != "eval" && command != "evalsha";
}

}  // namespace

base::Result<const relay::PoolPlan*, admin::SweepRefusal> pool_to_sweep(
    const std::string& name, const relay::ServingPlan& plan, const cluster::ClusterMap& map,
    SweepSituation situation) {
  using enum admin::CommandOutcome;
  const auto refuse = [](admin::CommandOutcome outcome, std::string text) {
    return base::Failure{admin::SweepRefusal{outcome, std::move(text)}};
  };
  std::vector<const relay::PoolPlan*> found;
  for (const auto& one : plan.pools) {
    if (one != nullptr && (name.empty() || one->name == name)) found.push_back(one.get());
  }
  if (found.size() != 1) {
    return refuse(kNoPool, name.empty() ? "which pool? Name it with --pool"
                                        : "this proxy serves no pool \"" + name + "\"");
  }
  const relay::PoolPlan* pool = found.front();
  if (!OrphanFinder::applies_to(*pool, map) && !mutated(ControlMutation::kSweepWithoutOwners)) {
    return refuse(
        kInvalid,
        "pool " + pool->name +
            " has no orphaned keys: it has replicas or discovery, or places keys at random");
  }
  if (map.find_pool(pool->name)->migration && !mutated(ControlMutation::kSweepInMigration)) {
    return refuse(kInvalid, "the keys of pool " + pool->name +
                                " are migrating, and their copies look like orphaned "
                                "keys: wait for the end, which quorate pool migration shows");
  }
  if (situation.is_busy) return refuse(kBusy, "another sweep for orphans is under way");
  if (situation.deletes && !situation.has_leader && !mutated(ControlMutation::kSweepWithoutLeader))
    return refuse(kNoLeader, "this proxy cannot reach its cluster: its ring may be outdated");
  return pool;
}

bool adds_db_to_migration(const cluster::ClusterMap& map, const relay::ServingPlan& plan,
                          const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = map.find_pool(pool.name);
  if (map.cluster_version < 4 || agreed == nullptr || !agreed->migration) return false;
  if (!agreed->migration->is_before_cutover() || agreed->migration->has_one_database) return false;
  // A migration from before cluster version 4 has no such note, but all proxies obey any other db.
  return std::ranges::any_of(pool.nodes, [&](cluster::BackendId node) {
    const relay::BackendPlan& server = *plan.backends[node];
    return !pool.is_off_ring(node) && server.has_written_db && server.database == 0;
  });
}

std::vector<ServerInUse> servers_in_use(cluster::PoolId pool, const relay::ServingPlan& now,
                                        const relay::ServingPlan& after,
                                        const cluster::ClusterMap& map) {
  const relay::PoolPlan& swept = *after.pools[pool];
  std::vector<ServerInUse> servers;
  std::set<cluster::BackendSerial> served;
  std::set<cluster::BackendId> listed;
  for (const relay::ServingPlan* plan : {&after, &now}) {
    for (const auto& backend : plan->backends) {
      if (backend == nullptr || backend->is_placeholder() || !listed.insert(backend->id).second)
        continue;
      served.insert(backend->serial);
      const relay::PoolPlan& its = *plan->pools[backend->pool];
      if (its.protocol != swept.protocol) continue;
      const bool has_keys = plan == &after && std::ranges::contains(swept.nodes, backend->id);
      servers.push_back({.server = backend, .pool = its.name, .has_keys = has_keys});
    }
  }
  for (const auto& [serial, other] : map.backends) {
    const cluster::PoolSpec& spec = map.pools.at(other.pool).spec;
    if (served.contains(serial) || other.state == cluster::BackendState::kRemoved ||
        spec.protocol != swept.protocol) {
      continue;
    }
    servers.push_back({.server = nullptr,
                       .pool = spec.name,
                       .run_id = other.run_id,
                       .address = other.spec.address});
  }
  return servers;
}

std::optional<std::string> refusal_by_alias(
    const relay::BackendPlan& server, const std::vector<ServerInUse>& others,
    cluster::Protocol protocol,
    const std::function<std::string(const relay::BackendPlan&)>& identify) {
  const auto address_of = [](const relay::BackendPlan& one) {
    return config::Address{one.host, one.port, one.path}.text();
  };
  const std::string own = identify(server);
  if (own.empty() && !mutated(ControlMutation::kSweepUnidentified))
    return "the server does not answer, or does not report its identity";
  for (const ServerInUse& other : others) {
    if (other.server != nullptr && address_of(*other.server) == address_of(server)) continue;
    const std::string its = other.server != nullptr ? identify(*other.server) : other.run_id;
    if (its == own && !mutated(ControlMutation::kSweepAlias))
      return "the same server is in use under another address, in pool " + other.pool;
    if (other.server == nullptr && protocol != cluster::Protocol::kRedis &&
        !mutated(ControlMutation::kIgnoreUnservedPool))
      return "this proxy does not serve pool " + other.pool + ", which may use this server, too";
    if (its.empty() && other.has_keys && !mutated(ControlMutation::kIgnoreSilentServer))
      return other.server->label + " does not answer, and may be the same server";
  }
  return std::nullopt;
}

std::optional<std::string> refusal_by_mark(const cluster::MarkCheck& check,
                                           const std::optional<cluster::DataMark>& mark) {
  if (mutated(ControlMutation::kSweepMarkedServer)) return std::nullopt;
  if (mark && !check) return "the server has the data of a pool with replicas";
  return check.refusal_for_deleting(mark);
}

std::optional<std::string> refusal_by_sample(const OrphanCount& sample, bool is_on_ring) {
  constexpr uint64_t kKeysThatTell = 20;  // fewer keys may all be orphans by chance
  if (!is_on_ring || sample.keys < kKeysThatTell || sample.orphans != sample.keys ||
      mutated(ControlMutation::kSweepSwappedServer))
    return std::nullopt;
  return "none of " + std::to_string(sample.keys) +
         " keys belongs to the server, so it may have the data of another address";
}

bool OrphanFinder::applies_to(const relay::PoolPlan& pool, const cluster::ClusterMap& map) {
  const cluster::Pool* agreed = map.find_pool(pool.name);
  return agreed != nullptr && !pool.is_quorum() && !pool.follows_servers &&
         agreed->spec.placement.distribution != ring::Distribution::kRandom;
}

std::vector<OrphanFinder> OrphanFinder::of_pool(cluster::PoolId pool, const Plan& now,
                                                const Plan& after, const cluster::ClusterMap& map,
                                                bool deletes) {
  std::vector<OrphanFinder> finders;
  const auto add = [&](const std::shared_ptr<const relay::BackendPlan>& backend) {
    if (std::ranges::none_of(finders, [&](const OrphanFinder& one) { return one.is(*backend); })) {
      finders.push_back(OrphanFinder(backend, now, after, map));
    }
  };
  const relay::PoolPlan& next = *after->pools[pool];
  for (const relay::ShardPlan& shard : next.shards) {
    add(after->backends[shard.primary]);
    // Only a Redis primary passes its deletions on.
    if (!deletes || next.protocol == cluster::Protocol::kRedis) continue;
    for (const cluster::BackendId replica : shard.replicas) add(after->backends[replica]);
  }
  if (!deletes) {  // the keys of a shard that leaves are counted, too
    for (const relay::ShardPlan& shard : now->pools[pool]->shards)
      add(now->backends[shard.primary]);
  }
  if (!next.shards.empty()) return finders;
  for (const auto& backend : after->backends) {
    if (backend != nullptr && backend->pool == pool && !backend->is_placeholder()) add(backend);
  }
  return finders;
}

OrphanFinder::OrphanFinder(std::shared_ptr<const relay::BackendPlan> backend, const Plan& now,
                           const Plan& after, const cluster::ClusterMap& map)
    : server_(std::move(backend)),
      address_(config::Address{server_->host, server_->port, server_->path}.text()),
      now_(share_in(*now)),
      after_(share_in(*after)),
      has_one_database_(server_->has_one_database() || keeps_clients_in_one(*now, *now_.pool) ||
                        migrates_one_database(map, *now_.pool)) {
  std::set<cluster::BackendSerial> served;
  for (const auto& other : now->backends) {
    if (other == nullptr) continue;
    served.insert(other->serial);
    if (config::Address{other->host, other->port, other->path}.text() != address_) {
      if (!other->run_id.empty() && !mutated(ControlMutation::kSweepKnownAlias))
        other_run_ids_.insert(other->run_id);
    } else if (other->database != server_->database) {
      if (!mutated(ControlMutation::kSweepOtherDatabase)) other_databases_.insert(other->database);
    } else if (other->pool != server_->pool && !mutated(ControlMutation::kSweepSharedServer)) {
      refusal_ = "pool " + now->pools[other->pool]->name + " uses this server, too";
    }
  }
  // The database number is unknown for a pool that only other proxies serve.
  for (const auto& [serial, other] : map.backends) {
    if (served.contains(serial) || other.state == cluster::BackendState::kRemoved) continue;
    if (other.spec.address != address_ || mutated(ControlMutation::kSweepUnservedPool)) continue;
    refusal_ = "pool " + map.pools.at(other.pool).spec.name + " uses this server, too";
  }
  if (now->backends[now_.pool->nodes.front()]->is_placeholder() &&
      !mutated(ControlMutation::kSweepEmptyRing)) {
    refusal_ = "no backend is on the ring, so no key has an owner";
  }
}

bool OrphanFinder::is(const relay::BackendPlan& other) const {
  return other.host == server_->host && other.port == server_->port &&
         other.path == server_->path && other.database == server_->database;
}

OrphanFinder::Share OrphanFinder::share_in(const relay::ServingPlan& plan) const {
  Share share{.pool = plan.pools[server_->pool], .is_own = {}};
  for (const cluster::BackendId backend : share.pool->nodes) {
    share.is_own.push_back(is(*plan.backends[backend]));
  }
  for (size_t i = 0; i < share.pool->shards.size(); ++i) {
    for (const cluster::BackendId replica : share.pool->shards[i].replicas) {
      if (is(*plan.backends[replica]) && !mutated(ControlMutation::kSweepReplica))
        share.is_own[i] = true;
    }
  }
  return share;
}

bool OrphanFinder::Share::has(std::string_view key) const {
  const auto node = pool->placement.explain(key).node;
  return !node || is_own[*node];
}

bool OrphanFinder::is_on_ring() const { return std::ranges::contains(now_.is_own, true); }

std::optional<std::string> OrphanFinder::refusal(std::string_view run_id) const {
  return other_run_ids_.contains(run_id) ? "the same server is in use under another address"
                                         : refusal_;
}

bool OrphanFinder::covers(uint32_t database) const {
  return has_one_database_ ? database == server_->database : !other_databases_.contains(database);
}

std::optional<std::string> OrphanFinder::describe_databases(
    const std::map<uint32_t, uint64_t>& sizes) const {
  std::vector<std::string> own;
  std::vector<std::string> others;
  bool has_further = false;
  for (const auto& [database, keys] : sizes) {
    if (database == 0 && !covers(0)) continue;  // it has the marks of the cluster
    has_further = has_further || database != server_->database;
    (covers(database) ? own : others)
        .push_back(fmt::format("database {} ({})", database, base::counted(keys, "key")));
  }
  if (!has_further) return std::nullopt;
  std::string text = server_->label + ": ";
  if (!own.empty()) text += "the pool has " + listed(own);
  if (!own.empty() && !has_one_database_) text += ", because the backend has no `db`";
  if (!own.empty() && !others.empty()) text += "; ";
  return others.empty() ? text : text + "nothing changes in " + listed(others);
}

std::optional<std::string> OrphanFinder::refusal_by_clients(
    std::string_view clients, const std::map<uint32_t, uint64_t>& sizes) const {
  // Without a cluster, the connections of a proxy have no name.
  const std::string& pool = now_.pool->migration.fence_name;
  if (has_one_database_ || pool.empty()) return std::nullopt;
  const bool has_further = std::ranges::any_of(
      sizes, [this](const auto& one) { return one.first != 0 && covers(one.first); });
  while (!clients.empty()) {
    const std::string_view line = base::cut_at(clients, '\n');
    const auto database = base::parse_integer<uint32_t>(client_field(line, "db"));
    if (!database || !covers(*database)) continue;
    const std::string_view name = client_field(line, "name");
    const bool is_of_other_pool = name.starts_with(redis::kWorkerName) && name.contains('/') &&
                                  !name.contains('/' + pool + ':');
    if (name.starts_with("q:") && !is_of_other_pool) continue;
    // A connection begins in database 0, so there it may only watch the server.
    if (*database == 0 && !(has_further && is_use_of_keys(client_field(line, "cmd")))) continue;
    return fmt::format(
        "a client of another program ({}) uses database {} of {}, and that backend has no `db`, so "
        "the keys of each database count as the pool's. If the pool's clients use only database "
        "0, write db = 0 in its backends, and reload each proxy. Otherwise move that program's "
        "keys to another server, or let it use the pool",
        redis::sanitized(client_field(line, "addr")), *database, server_->label);
  }
  return std::nullopt;
}

bool OrphanFinder::count(std::string_view key, OrphanCount& counts) const {
  // The cluster keeps keys of its own on the servers of a shard. A former shard keeps its fence.
  const bool is_fence = key == cluster::kViewKey || key == cluster::kSequenceKey ||
                        key.starts_with(redis::kMigrationFenceKey);
  // A memcached migration leaves marks.
  const bool has_marks = !now_.pool->shards.empty() || !now_.pool->fence_item.empty();
  const bool is_reserved = has_marks ? key.starts_with("~q:") : is_fence;
  // The record of a lease is on the server of its key, and expires by itself.
  const bool is_lease = key.starts_with(redis::kLeaseRecordPrefix);
  if ((is_reserved || is_lease) && !mutated(ControlMutation::kSweepOwnKeys)) return false;
  ++counts.keys;
  const bool is_own = now_.has(key);
  if (is_own != after_.has(key)) ++(is_own ? counts.leaving : counts.returning);
  if (!is_own) ++counts.orphans;
  return !is_own;
}

}  // namespace quorate::control
