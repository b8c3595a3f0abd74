#include "proxy/control/release/release_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "proxy/config/address.h"
#include "proxy/control/mutation.h"

namespace quorate::control {

namespace {

/// Returns why the shard would not become a primary with replicas now, or "".
std::string why_not_settled(const cluster::ClusterMap& map, const cluster::Pool& pool,
                            const cluster::Shard& shard) {
  if (shard.failover_target != cluster::BackendSerial{}) return "a switchover is under way";
  if (pool.spec.is_becoming_none) return "the pool is becoming \"none\"";
  const std::vector<const cluster::Backend*> servers = servers_of(map, pool, shard);
  for (const cluster::ManagedServer& one : shard.managed) {
    if (std::ranges::contains(servers, one.server.backend, &cluster::Backend::serial)) continue;
    return one.address + " was removed, and has not got its settings back yet";
  }
  if (!has_shard_replicas(pool.spec.consistency)) return {};
  for (const cluster::Backend* server : servers) {
    const cluster::ShardReplica* replica = shard.find_replica(server->serial);
    if (server->serial != shard.primary.backend &&
        (replica == nullptr || replica->stage != cluster::ReplicaStage::kInSync)) {
      return server->spec.address + " is not in sync (quorate backend list tells why)";
    }
  }
  return {};
}

ReleasedServer released_server(const cluster::ClusterMap& map, const cluster::Backend& backend,
                               const config::PoolSettings& file) {
  const auto parsed = [](const std::string& text) {
    const auto address = config::parse_address(text);
    return address.ok() ? address.value() : config::Address{.host = "invalid."};
  };
  const cluster::BackendSpec& spec = backend.spec;
  const config::Address address = parsed(spec.address);
  ReleasedServer server{
      .address = config::with_tls(file, address, spec.name),
      .login = config::login_for(file, address, spec.name),
      .replicate_from = spec.replicate_from.empty() ? address : parsed(spec.replicate_from),
      .origins = {origin_of(map, backend), backend.adopted}};
  if (const cluster::Shard* shard = shard_of(map, backend)) {
    server.is_replica = shard->find_replica(backend.serial) != nullptr;
    if (const auto* managed = shard->find_managed(backend.serial)) server.own = managed->own;
  }
  const bool is_shared = std::ranges::any_of(map.backends, [&](const auto& entry) {
    const cluster::Backend& other = entry.second;
    return other.pool != backend.pool && other.spec.address == spec.address &&
           other.state != cluster::BackendState::kRemoved &&
           !map.pools.at(other.pool).is_released();
  });
  if (is_shared && !mutated(ControlMutation::kReleaseOtherDatabase)) {
    const auto listed = std::ranges::find(file.backends, spec.name, &config::BackendSettings::name);
    server.only_database =
        (listed != file.backends.end() ? *listed : file.backends.front()).database();
  }
  if (!file.backends.empty()) server.db = config::database_for(file, address, spec.name);
  return server;
}

std::vector<ReleasedShard> released_shards(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool,
                                           const config::PoolSettings& file) {
  std::vector<ReleasedShard> shards;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved) continue;
    const cluster::Shard* shard = shard_of(map, backend);
    if (shard != nullptr && shard->primary.backend != serial) continue;
    ReleasedShard& released = shards.emplace_back();
    released.servers.push_back(released_server(map, backend, file));
    if (shard == nullptr) continue;
    released.primary_run_id = shard->primary.run_id;
    released.view = shard->view;
    for (const cluster::Backend* other : servers_of(map, pool, *shard)) {
      if (other != &backend) released.servers.push_back(released_server(map, *other, file));
    }
  }
  return shards;
}

std::vector<std::string> describe_release(const ReleasePlan& plan) {
  std::vector<std::string> lines;
  for (const ReleasedShard& shard : plan.shards) {
    const ReleasedServer& primary = shard.servers.front();
    for (const ReleasedServer& server : shard.servers) {
      if (&server == &primary) continue;
      std::string role = "keeps its keys, and is no replica";
      if (server.is_replica) {
        role = "stays a replica of " + primary.replicate_from.text();
        if (!primary.login.password.empty()) role += ", and gets this proxy's login for it";
      }
      lines.push_back(server.address.text() + " " + role);
    }
  }
  if (plan.has_shards) {
    lines.emplace_back("nothing fails over any more, and no reply waits for a replica");
    lines.emplace_back(
        "the servers get their own settings back, and lose the user quorate-replica");
    lines.emplace_back(
        "a server without replicate_from loses replica-announce-ip and replica-announce-port: "
        "behind NAT, set yours again before a Sentinel watches it");
  }
  if (plan.has_shards && plan.rewrites) {
    lines.emplace_back(
        "CONFIG REWRITE writes each server's settings, role and login into its file (--no-rewrite "
        "leaves the files alone)");
  }
  lines.emplace_back("quorate's own keys (~q:) are deleted; all other keys stay where they are");
  lines.emplace_back(
      plan.shards.size() > 1
          ? fmt::format("the keys stay spread over {} primaries: only the proxies, or clients with "
                        "the same ring, find them",
                        plan.shards.size())
          : "clients can use " + plan.shards.front().servers.front().address.text() + " directly");
  lines.emplace_back(
      "the proxies go on passing commands to these primaries, and the pool takes no more changes");
  return lines;
}

std::string problems_in(const ReleaseReport& report) {
  std::string all;
  for (const auto& problem : report.problems) all += (all.empty() ? "" : "; and ") + problem.text;
  return all;
}

}  // namespace

OrMessage<ReleasePlan> plan_release(const OperatorRequest& request, const cluster::ClusterMap& map,
                                    const config::Settings& settings) {
  if (request.error) return base::Failure{*request.error};
  ReleasePlan plan{.command = {.dry_run = request.dry_run},
                   .cluster_id = map.cluster,
                   .rewrites = !request.skips_rewrite,
                   .force = request.force};
  const auto named = pool_named(map, request.pool);
  const std::string name = named.ok()                  ? named.value()->spec.name
                           : !request.pool.empty()     ? request.pool
                           : settings.pools.size() > 1 ? ""
                                                       : settings.pools.front().name;
  const auto file = std::ranges::find(settings.pools, name, &config::PoolSettings::name);
  const bool encodes_values = (named.ok() && !named.value()->spec.policies.prefixes.empty()) ||
                              (file != settings.pools.end() && !file->policies().prefixes.empty());
  if (encodes_values && !mutated(ControlMutation::kReleaseEncodedValues)) {
    return base::Failure{
        "pool " + name +
        " has compress_prefixes or encrypt_prefixes, and only a proxy can read such values. "
        "Convert them back first: docs/operating/encryption.md has the steps"};
  }
  if (file != settings.pools.end() &&
      (!settings.cluster.grouped() || file->discovery != config::Discovery::kNone)) {
    if (settings.cluster.grouped() && named.ok() &&
        named.value()->release != cluster::ReleaseStage::kReleased) {
      return base::Failure{"the cluster manages the servers of pool " + name +
                           ", but this proxy's file has `discovery`: use a proxy whose file lists "
                           "the servers, or give this one such a file"};
    }
    plan.command.text = "nothing to release: quorate does not manage the servers of pool " + name;
    return plan;
  }
  if (!named.ok()) return base::Failure{named.error()};
  const cluster::Pool& pool = *named.value();
  if (pool.spec.is_quorum()) {
    return base::Failure{fmt::format(
        "pool {0} is a quorum pool: no server has all keys, and only quorate can read them. Copy "
        "the keys into another pool with quorate import redis, or with quorate backup -p {0} and "
        "quorate restore; then release that pool",
        name)};
  }
  if (pool.spec.protocol != cluster::Protocol::kRedis) {
    return base::Failure{fmt::format(
        "memcached has no replication and no settings to give back. Run quorate pool set -p {} "
        "--consistency none if the pool has replicas, and use the primaries",
        name)};
  }
  if (pool.release == cluster::ReleaseStage::kReleased) {
    plan.command.text = "pool " + name + " is released already";
    return plan;
  }
  if (file == settings.pools.end()) {
    return base::Failure{"this proxy's file lacks pool " + name +
                         ", and so its passwords: use a proxy that has the pool"};
  }
  if (map.drill() != nullptr) {
    return base::Failure{std::string("a drill runs: wait for its end, or run quorate drill stop")};
  }
  cluster::ReleasePool change{.pool = pool.serial, .epoch = pool.epoch};
  for (const cluster::Shard& shard : pool.shards) change.shard_indexes.push_back(shard.index);
  if (const auto refusal = cluster::refusal_for(map, change)) return base::Failure{refusal->text};
  for (const cluster::Shard& shard : pool.shards) {
    const std::string why = why_not_settled(map, pool, shard);
    if (why.empty() || request.force || pool.is_released() ||
        mutated(ControlMutation::kReleaseUnsettledShard))
      continue;
    return base::Failure{"nothing was changed, because " + why +
                         ": wait and try again; --force releases the other servers now"};
  }
  plan.pool = pool.serial;
  plan.shards = released_shards(map, pool, *file);
  if (plan.shards.empty()) return base::Failure{"pool " + name + " has no servers"};
  plan.has_shards = !pool.shards.empty();
  plan.names.lines = file->rename_commands;
  plan.command.text = "release pool " + name;
  plan.command.pool = name;
  plan.command.consequences = describe_release(plan);
  if (!pool.spec.policies.lease_prefixes.empty()) {
    plan.command.consequences.emplace_back(
        "the promise of lease_prefixes ends when the first client uses the servers directly, and a "
        "server does not know QUORATE PREPARE");
  }
  plan.command.steps.emplace_back(cluster::Change(std::move(change)));
  return plan;
}

std::optional<std::string> refusal_to_begin(const ReleasePlan& plan, const ReleaseReport& check) {
  if (check.problems.empty() || plan.force || mutated(ControlMutation::kReleaseDespiteProblem))
    return std::nullopt;
  return "nothing was changed, because " + problems_in(check) +
         "; --force leaves such a server as it is";
}

std::optional<std::string> refusal_to_finish(const ReleaseReport& check,
                                             const ReleaseReport& change) {
  const auto is_excused = [&](const ReleaseReport::Problem& problem) {
    if (mutated(ControlMutation::kFinishDespiteProblem)) return true;
    return std::ranges::contains(check.problems, problem.server, &ReleaseReport::Problem::server);
  };
  if (!change.is_late && std::ranges::all_of(change.problems, is_excused)) return std::nullopt;
  return "the release is not finished, because " +
         (change.problems.empty() ? "the time is over" : problems_in(change)) +
         ". Nothing fails over any more; run the command again";
}

std::optional<std::string> refusal_to_release(const ReleasePlan& plan, const ReleasedServer& server,
                                              bool is_primary, const failover::ServerState& seen) {
  const cluster::Origin& origin = seen.mark.origin;
  if (origin && !std::ranges::contains(server.origins, origin) &&
      !mutated(ControlMutation::kReleaseForeignServer))
    return "has the data of " + to_string(origin, server.origins.front().cluster);
  if (seen.is_loading && !mutated(ControlMutation::kReleaseLoadingServer))
    return "is loading its data";
  if (!plan.has_shards) return std::nullopt;
  if (!seen.first_error.empty() && !mutated(ControlMutation::kReleaseUnknownState))
    return "refuses " + seen.first_error;
  if (seen.is_switching_over && !mutated(ControlMutation::kReleaseInFailover))
    return "is in a FAILOVER";
  if (is_primary && seen.is_replica && !mutated(ControlMutation::kReleaseFormerPrimary))
    return "is no primary any more";
  return std::nullopt;
}

std::optional<std::string> refusal_to_link(const ReleasedShard& shard,
                                           const failover::ServerState& replica,
                                           const CheckedPrimary& primary) {
  if (primary.has_problem && !mutated(ControlMutation::kLinkToRefusedPrimary))
    return "has no primary that could be released";
  const std::string source = shard.servers.front().address.text();
  if (!primary.may_replicate) {
    return "would get this proxy's login for " + source +
           ", which may not replicate: give that user +psync +replconf";
  }
  const bool is_copy = replica.is_replica && (replica.replid == primary.seen.replid ||
                                              mutated(ControlMutation::kOverwriteOtherStream));
  const bool is_older =
      (primary.seen.run_id == shard.primary_run_id ||
       mutated(ControlMutation::kOverwriteAfterRestart)) &&
      (replica.mark.origin || mutated(ControlMutation::kOverwriteUnmarked)) &&
      (replica.mark.view <= shard.view || mutated(ControlMutation::kOverwriteNewerReplica));
  if (is_copy || is_older || replica.keys == 0) return std::nullopt;
  return "may have keys that " + source +
         " lacks: send REPLICAOF to the one of the two whose data you do not need, and set its "
         "masteruser and masterauth";
}

}  // namespace quorate::control
