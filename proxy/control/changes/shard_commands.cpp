// Plans `quorate backend …` for pools with shards.
//
// A command on one server of a shard moves no key. A command that adds or removes a whole shard, or
// changes its weight, gives keys to other owners without their data: see
// OperatorCommand::hides_keys. Pure. Called by operator_command.cpp.
#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/cluster/changes/saves.h"
#include "consensus/cluster/changes/shard_recovery.h"
#include "consensus/cluster/shard_name.h"
#include "proxy/config/address.h"
#include "proxy/control/changes/consequences.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

using cluster::Backend;
using cluster::BackendState;
using cluster::Shard;
using cluster::shown_shard_name;

/// Returns the shard with this name on the ring, or the only one that is shown under this name.
const Shard* shard_named(const cluster::Pool& pool, const std::string& name) {
  if (const Shard* shard = pool.find_shard(name)) return shard;
  const auto is_meant = [&](const Shard& one) { return shown_shard_name(pool, one.name) == name; };
  if (std::ranges::count_if(pool.shards, is_meant) != 1) return nullptr;
  return &*std::ranges::find_if(pool.shards, is_meant);
}

/// Plans one command.
class ShardPlanner {
 public:
  ShardPlanner(const OperatorRequest& request, const cluster::ClusterMap& map,
               const cluster::Pool& pool)
      : request_(request), map_(map), pool_(pool), after_(map) {
    command_.dry_run = request.dry_run;
    command_.pool = pool.spec.name;
  }

  OrMessage<OperatorCommand> add() {
    return finish(request_.shard.empty() ? add_shard() : add_servers());
  }

  OrMessage<OperatorCommand> change(const std::string& verb, const Backend& server) {
    const Shard& shard = *cluster::shard_of(map_, server);
    if (verb == "eject") return finish(eject(shard, server));
    if (verb == "drain") {
      const bool stops_writes = !request_.force && is_needed_for_writes(shard, server);
      return finish(stops_writes ? PlanError(refusal_for_copies(shard))
                                 : drain(shard, server, request_.force));
    }
    if (verb == "weight") return finish(set_weight(shard, server));
    if (verb == "replace") return finish(replace(shard, server));
    const bool is_alone = cluster::servers_of(map_, pool_, shard).size() == 1;
    if (request_.whole_shard || is_alone) return finish(remove_shard(shard));
    const size_t left = cluster::servers_of(map_, pool_, shard).size() - 1;
    // By default, a shard that becomes a pair needs only one copy.
    const bool needs_fewer = pool_.spec.min_copies == 0 && shard.min_copies > 1 && left == 2;
    if (needs_fewer) tell("the shard is then a pair, and also acknowledges writes with one copy");
    const bool stops_writes =
        are_too_few(left) || (!needs_fewer && is_needed_for_writes(shard, server));
    if (stops_writes && !request_.force) return finish(refusal_for_copies(shard));
    if (stops_writes) tell("the shard then refuses writes (min_copies)");
    const PlanError problem = remove(shard, server);
    return finish(problem ? problem : keep_keys_on_disk(shard, server));
  }

  OrMessage<OperatorCommand> recover() {
    std::vector<const Backend*> without;
    for (const std::string& name : request_.without) {
      const auto named = backend_named(map_, pool_.spec.name, name);
      if (!named.ok()) return finish(named.error());
      if (!is_waited_for(*named.value())) return finish("no shard waits for " + name);
      without.push_back(named.value());
    }
    for (const Shard& shard : pool_.shards) {
      if (!can_recover(map_, pool_, shard)) continue;
      if (auto problem = give_up_missing(shard, without)) return finish(problem);
    }
    if (command_.steps.empty()) {
      return finish("no shard of " + pool_.spec.name +
                    " waits for a server while another one is up. If all servers of a shard are "
                    "lost for good, use quorate backend replace --force");
    }
    command_.text = fmt::format("recover {} of {} from the servers that answer",
                                base::counted(command_.steps.size(), "shard"), pool_.spec.name);
    tell(
        "a server that returns with newer keys does not join, and keeps them. If such a server "
        "still runs, stop it first, or a proxy that is cut off may keep using it");
    return finish(std::nullopt);
  }

 private:
  OrMessage<OperatorCommand> finish(const PlanError& problem) {
    if (problem) return base::Failure{*problem};
    return std::move(command_);
  }

  /// Adds a step, after checking it against the map that the earlier steps leave.
  PlanError then_do(const cluster::Change& change) {
    if (const auto refusal = cluster::refusal_for(after_, change)) return refusal->text;
    command_.steps.emplace_back(change);
    static_cast<void>(cluster::apply(after_, after_.index + 1, change));
    return std::nullopt;
  }

  void tell(std::string line) { command_.consequences.push_back(std::move(line)); }
  bool replicates() const { return has_shard_replicas(pool_.spec.consistency); }
  std::string name_of(const Backend& server) const {
    return pool_.spec.name + "/" + server.spec.name;
  }

  std::string how_to_get_replicas() const {
    return "quorate pool set -p " + pool_.spec.name + " --consistency async";
  }
  std::string how_it_joins() const {
    return pool_.spec.protocol == cluster::Protocol::kMemcached
               ? "the new server is emptied, and gets only items that are written or read later"
               : "the new server must be empty; it is in sync when it has the data of the primary";
  }

  void note_moved_keys() {
    const auto line = describe_moved_keys(map_, map_after(command_, map_), pool_.serial);
    if (!line) return;
    if (migrates_keys(request_, map_, pool_)) return tell(*line);
    tell(*line + " to other shards, without their data");
    command_.hides_keys = replicates();
    if (replicates() && pool_.spec.protocol == cluster::Protocol::kRedis) {
      command_.awaits.fenced_pool = pool_.spec.name;
    }
  }

  static bool is_copy(const Shard& shard, const Backend& server) {
    const cluster::ShardReplica* replica = shard.find_replica(server.serial);
    return server.serial == shard.primary.backend ||
           (replica != nullptr && replica->stage == cluster::ReplicaStage::kInSync);
  }
  static bool is_needed_for_writes(const Shard& shard, const Backend& server) {
    return shard.min_copies > 1 && shard.copies_in_sync() == shard.min_copies &&
           is_copy(shard, server);
  }
  std::string refusal_for_copies(const Shard& shard) const {
    return fmt::format(
        "shard {} would refuse writes, because it needs {} copies in sync: add a server first, "
        "lower min_copies with quorate pool set, or give --force",
        shown_shard_name(pool_, shard.name), shard.min_copies);
  }
  /// Returns true if a shard with so many servers could never reach the pool's min_copies.
  bool are_too_few(size_t servers) const {
    return pool_.spec.has_keys_with(cluster::Consistency::kAll) && servers < pool_.spec.min_copies;
  }

  void note_copies_without(const Shard& shard, const Backend& server) {
    if (is_copy(shard, server) && shard.copies_in_sync() == 2) {
      tell("shard " + shown_shard_name(pool_, shard.name) +
           " then has only one copy of its keys, and cannot fail over");
    }
  }

  // ---- Adding.

  /// Adds the server at `address` with `spec`. The spec gets the address, and a name if it has
  /// none. `leaving` is the server that the new one replaces, or nullptr.
  PlanError add_server(const std::string& address, cluster::BackendSpec& spec,
                       const Backend* leaving) {
    const auto parsed = config::parse_address(address);
    if (!parsed.ok()) return parsed.error();
    spec.address = parsed.value().text();
    if (spec.name.empty()) {
      spec.name = config::default_backend_name(parsed.value(), pool_.spec.placement.distribution);
    }
    if (spec.shard == spec.name) spec.shard.clear();
    if (!spec.replicate_from.empty()) {
      const auto from = config::parse_address(spec.replicate_from);
      if (!from.ok() || from.value().is_unix()) return "--replicate-from takes host:port";
      spec.replicate_from = from.value().text();
    } else if (parsed.value().is_unix() && pool_.spec.protocol == cluster::Protocol::kRedis) {
      return "Redis cannot replicate over a unix socket: give --replicate-from host:port";
    }
    cluster::AddBackend addition{pool_.serial, spec};
    if (leaving != nullptr && map_.cluster_version >= 4) addition.replaces = leaving->serial;
    return then_do(addition);
  }

  /// Adds all servers of the request to `shard`. An empty `shard` gets the first server's name.
  PlanError add_listed(std::string& shard, uint32_t weight) {
    std::vector<std::string> addresses = {request_.address};
    addresses.insert(addresses.end(), request_.shard_replicas.begin(),
                     request_.shard_replicas.end());
    const bool names_one = !request_.zone.empty() || !request_.replicate_from.empty() ||
                           (!shard.empty() && !request_.name.empty());
    if (names_one && addresses.size() > 1) {
      return "--name, --zone and --replicate-from describe one server: add the others with --shard";
    }
    const Backend* leaving =
        request_.replaces.empty() ? nullptr : map_.find_backend(pool_.serial, request_.replaces);
    for (const std::string& address : addresses) {
      cluster::BackendSpec spec{.name = command_.steps.empty() ? request_.name : "",
                                .zone = request_.zone,
                                .weight = weight,
                                .spare = request_.spare,
                                .shard = shard,
                                .replicate_from = request_.replicate_from};
      if (auto problem = add_server(address, spec, leaving)) return problem;
      if (shard.empty()) shard = spec.name;
      if (replicates()) command_.awaits.in_sync.push_back(spec.address);
    }
    return std::nullopt;
  }

  /// A shard gets its number when the command creates it.
  std::string name_afterwards(const std::string& shard) const {
    return shown_shard_name(after_.pools.at(pool_.serial), shard);
  }

  PlanError add_shard() {
    std::string name;
    if (auto problem = add_listed(name, request_.number_or("weight", 1))) return problem;
    if (pool_.find_shard(name) != nullptr) {
      const std::string shown = shown_shard_name(pool_, name);
      return "shard " + shown + " has this name on the ring: give --shard " + shown +
             " to add the server to it, or another --name for a new shard";
    }
    if (shard_named(pool_, name) != nullptr) {
      return "another shard is shown as " + name + ": give --shard " + name +
             " to add the server to it, or another --name for a new shard";
    }
    if (are_too_few(1 + request_.shard_replicas.size())) {
      return fmt::format("min_copies is {}, so a new shard needs as many servers",
                         pool_.spec.min_copies);
    }
    command_.text = fmt::format("add shard {} to {}", name_afterwards(name), pool_.spec.name);
    if (!migrates_keys(request_, map_, pool_))
      tell("the shard joins the ring when " + request_.address + " passes its health checks");
    if (request_.shard_replicas.empty() && replicates()) {
      tell(
          "the shard has one server, and so one copy of its keys. To add a replica to an "
          "existing shard instead, give --shard");
    }
    note_moved_keys();
    return std::nullopt;
  }

  PlanError add_servers() {
    // A backend of a pool without shards becomes the first server of its shard.
    const Shard* shard = shard_named(pool_, request_.shard);
    const auto named = backend_named(map_, pool_.spec.name, request_.shard);
    if (shard == nullptr && !named.ok()) {
      return "pool " + pool_.spec.name + " has no shard and no backend \"" + request_.shard + "\"";
    }
    const Backend& known =
        shard != nullptr ? map_.backends.at(shard->primary.backend) : *named.value();
    std::string name = shard_name_of(known.spec);
    if (auto problem = add_listed(name, known.spec.weight)) return problem;
    command_.text = fmt::format("add {}{} to shard {} of {}", request_.address,
                                request_.shard_replicas.empty() ? "" : " and the others",
                                name_afterwards(name), pool_.spec.name);
    tell(replicates() ? how_it_joins() : "the server is not used until: " + how_to_get_replicas());
    return std::nullopt;
  }

  // ---- One server of a shard.

  /// Returns true if the leader has noted that the shard does not serve until `replica` is repaired
  /// or removed. No new server can be filled meanwhile.
  bool waits_for(const Shard& shard, const Backend& replica) const {
    const Backend& primary = map_.backends.at(shard.primary.backend);
    const bool is_ejected = primary.state == BackendState::kEjected;
    const bool has_restarted = !primary.run_id.starts_with(shard.primary.run_id);
    if (replica.serial == primary.serial) return false;
    if (shard.is_new && replica.adopted && !replica.join_refusal.text.empty()) return true;
    if (!is_ejected && !has_restarted) return false;
    if (is_waited_for(replica)) return true;
    for (const auto kind : {base::ErrorKind::kOtherMayHaveData, base::ErrorKind::kLacksMark}) {
      if (base::detail_of(primary.join_refusal.text, kind) == replica.spec.address) return true;
    }
    const cluster::ShardReplica* role = shard.find_replica(replica.serial);
    return role != nullptr && role->stage == cluster::ReplicaStage::kInSync &&
           (!replica.join_refusal.text.empty() ||
            (is_ejected && !primary.join_refusal.text.empty()));
  }

  /// A dead replica may still be in service in the map, because min_up forbids its ejection.
  bool can_fail_over(const Shard& shard) const {
    const bool is_down = map_.backends.at(shard.primary.backend).state == BackendState::kEjected;
    Shard able = shard;
    std::erase_if(able.replicas, [&](const cluster::ShardReplica& one) {
      return is_down && waits_for(shard, map_.backends.at(one.server.backend));
    });
    return cluster::has_failover_target(map_, able);
  }

  PlanError eject(const Shard& shard, const Backend& server) {
    const auto cause = request_.force ? cluster::Cause::kOperatorForced : cluster::Cause::kOperator;
    PlanError problem =
        add_step(command_, map_, cluster::EjectBackend{server.serial, cause, false, {}});
    note_copies_without(shard, server);
    if (is_needed_for_writes(shard, server)) tell("the shard then refuses writes (min_copies)");
    if (server.serial != shard.primary.backend) return problem;
    if (cluster::has_failover_target(map_, shard)) {
      tell(
          "a replica is promoted as after a failure: writes in flight may be lost or end "
          "as unknown. `backend drain` switches over without errors");
    } else if (pool_.spec.on_eject == cluster::OnEject::kKeep) {
      tell("its keys get errors until it is back: no replica can be promoted");
    }
    return problem;
  }

  PlanError drain(const Shard& shard, const Backend& server, bool force) {
    command_.text = "drain " + name_of(server);
    note_copies_without(shard, server);
    if (server.serial == shard.primary.backend) {
      tell("a replica becomes the primary of shard " + shown_shard_name(pool_, shard.name) +
           "; clients see no error");
      command_.awaits.demoted = server.spec.address;
      if (server.state == BackendState::kDraining) return std::nullopt;
    }
    return then_do(cluster::DrainBackend{server.serial, force});
  }

  PlanError drain_and_remove(const Backend& server) {
    if (server.state == BackendState::kUp) {
      if (auto problem = then_do(cluster::DrainBackend{server.serial, true})) return problem;
    }
    return then_do(cluster::RemoveBackend{server.serial});
  }

  PlanError remove(const Shard& shard, const Backend& server) {
    if (server.serial != shard.primary.backend) {
      command_.text =
          "remove " + name_of(server) + " from shard " + shown_shard_name(pool_, shard.name);
      note_copies_without(shard, server);
      return drain_and_remove(server);
    }
    if (!can_fail_over(shard)) return give_up(shard, server);
    remove_afterwards(command_, request_, map_, server);
    command_.awaits.demoted = server.spec.address;
    // change() has checked min_copies, which the removal may lower.
    PlanError problem = server.state == BackendState::kEjected
                            ? std::nullopt
                            : drain(shard, server, /*force=*/true);
    command_.text = "remove " + name_of(server) + " when a replica has been promoted";
    return problem;
  }

  /// Lets the leader go on with the newest data of the servers that answer. Unless `named` is
  /// empty, it still waits for any other server.
  PlanError give_up_missing(const Shard& shard, const std::vector<const Backend*>& named) {
    Shard next = shard;
    next.given_up.clear();
    for (const Backend* server : cluster::servers_of(map_, pool_, shard)) {
      const bool is_meant = named.empty() || std::ranges::contains(named, server);
      if (!(is_waited_for(*server) && is_meant) &&
          !std::ranges::contains(shard.given_up, server->serial)) {
        continue;
      }
      next.given_up.push_back(server->serial);
      tell("shard " + shown_shard_name(pool_, shard.name) + " loses the writes that only " +
           server->spec.name + " has");
    }
    if (next.given_up.empty()) return std::nullopt;
    return then_do(cluster::SetShard{pool_.serial, next});
  }

  /// Completes the removal of a server. One for which its shard waits is given up with its files.
  PlanError keep_keys_on_disk(const Shard& shard, const Backend& server) {
    if (waits_for(shard, server)) return std::nullopt;
    if (cluster::persists_most(map_, server)) {
      const std::string less = "the other servers of shard " + shown_shard_name(pool_, shard.name) +
                               " persist less than " + server.spec.name;
      if (!accepts_less_persistence(request_)) {
        return less + ": give one of them its save, appendonly and appendfsync, or run quorate " +
               "backend remove " + server.spec.name + " --force";
      }
      tell(less);
    }
    save_before_removal(command_, request_, map_, server);
    return std::nullopt;
  }

  /// Removes a primary that no replica can replace. Another server is promoted with its data.
  PlanError give_up(const Shard& shard, const Backend& primary) {
    auto servers = cluster::servers_of(after_, after_.pools.at(pool_.serial), shard);
    // A replica that has skipped commands, or is nearly in sync, has keys. Any other may be empty.
    std::stable_partition(servers.begin(), servers.end(), [&](const Backend* one) {
      const cluster::ManagedServer* known = shard.find_managed(one->serial);
      const cluster::ShardReplica* replica = shard.find_replica(one->serial);
      return known != nullptr && one->run_id.starts_with(known->server.run_id) &&
             (known->has_diverged ||
              (replica != nullptr && replica->stage != cluster::ReplicaStage::kJoining));
    });
    // An eligible replica has every acknowledged write.
    std::stable_partition(servers.begin(), servers.end(), [&](const Backend* one) {
      return std::ranges::any_of(shard.eligible, [&](const cluster::ShardServer& eligible) {
        return eligible.backend == one->serial && one->run_id.starts_with(eligible.run_id);
      });
    });
    const auto failover_target = std::ranges::find_if(servers, [&](const Backend* one) {
      const cluster::ShardReplica* replica = shard.find_replica(one->serial);
      return one->serial != primary.serial && !one->join_refusal.foreign.origin &&
             !waits_for(shard, *one) && (replica == nullptr || replica->is_promotable) &&
             (one->state == BackendState::kUp || one->state == BackendState::kJoining);
    });
    if (!request_.force || failover_target == servers.end()) {
      return name_of(primary) + " is the primary of its shard, and no replica is in sync. " +
             (failover_target == servers.end()
                  ? "Add a server with --shard " + shown_shard_name(pool_, shard.name) + " first"
                  : "Wait for a replica, or give up the primary's data with --force") +
             "; --whole-shard removes the shard";
    }
    const auto copies = std::ranges::count_if(servers, [&](const Backend* one) {
      return shard.find_managed(one->serial) != nullptr && !is_waited_for(*one);
    });
    if (is_waited_for(primary) && copies > 1 && shard.given_up.empty()) {
      return "several servers have data of shard " + shown_shard_name(pool_, shard.name) +
             ": first run quorate pool recover -p " + pool_.spec.name + ", which takes the newest";
    }
    command_.text =
        "give up " + name_of(primary) + ", and promote " + (*failover_target)->spec.name;
    tell("the keys of shard " + shown_shard_name(pool_, shard.name) +
         " are lost, except for those that " + (*failover_target)->spec.name +
         " has. Stop the old server first, or a proxy that is cut off may "
         "keep using it");
    Shard next = shard;
    next.primary = {.backend = (*failover_target)->serial};
    next.replicas.clear();
    next.failover_target = {};
    if (next.is_open()) next.since = ++next.view;
    if (auto problem = then_do(cluster::SetShard{pool_.serial, next})) return problem;
    return drain_and_remove(primary);
  }

  /// The new server is a replica first, so that the shard never has fewer copies than before.
  PlanError replace(const Shard& shard, const Backend& old) {
    if (!replicates() && old.serial == shard.primary.backend && !request_.force) {
      return "the data of " + name_of(old) + " moves only with replicas: run " +
             how_to_get_replicas() + " first, or give up the data with --force";
    }
    const bool is_only_copy = old.serial == shard.primary.backend && !can_fail_over(shard);
    // An earlier attempt without --force has added the new server, and has waited in vain.
    const auto added = backend_named(map_, pool_.spec.name, request_.address);
    const bool was_added =
        added.ok() && added.value() != &old && cluster::shard_of(map_, *added.value()) == &shard;
    if (is_only_copy && request_.force && was_added) return give_up(shard, old);
    cluster::BackendSpec spec{.name = request_.new_name,
                              .zone = old.spec.zone,
                              .weight = old.spec.weight,
                              .shard = shard.name,
                              .replicate_from = request_.replicate_from};
    if (auto problem = add_server(request_.address, spec, &old)) return problem;
    if (is_only_copy && request_.force) return give_up(shard, old);
    if (is_only_copy && old.state == BackendState::kEjected) {
      return name_of(old) + " is down, and has the only copy of shard " +
             shown_shard_name(pool_, shard.name) +
             ": start it again, or give up its data with --force";
    }
    if (replicates()) tell(how_it_joins());
    if (replicates()) command_.awaits.in_sync.push_back(spec.address);
    if (waits_for(shard, old)) {
      if (!request_.force) {
        return name_of(old) + " may have the only copy of shard " +
               shown_shard_name(pool_, shard.name) +
               ": repair it, or give up its data with --force";
      }
      tell("the keys that only " + old.spec.name + " has are lost");
      PlanError problem = remove(shard, old);
      command_.text += ", and add " + spec.address;
      return problem;
    }
    command_.text = fmt::format("add {} to shard {}, and remove {} when the new server is in sync",
                                spec.address, shown_shard_name(pool_, shard.name), name_of(old));
    tell("no key moves, and clients see no error");
    remove_afterwards(command_, request_, map_, old);
    return std::nullopt;
  }

  // ---- A whole shard.

  PlanError remove_shard(const Shard& shard) {
    command_.text = fmt::format("remove shard {} from {}, with all its servers",
                                shown_shard_name(pool_, shard.name), pool_.spec.name);
    PlanError problem = then_do(cluster::RemoveShard{pool_.serial, shard.name});
    note_moved_keys();
    return problem;
  }

  PlanError set_weight(const Shard& shard, const Backend& server) {
    const uint32_t weight = request_.number_or("weight", 0);
    cluster::DefinePool definition = definition_of(map_, pool_);
    for (cluster::BackendSpec& spec : definition.backends) {
      if (shard_name_of(spec) == shard.name) spec.weight = weight;
    }
    command_.text = fmt::format("change the weight of shard {} of {} from {} to {}",
                                shown_shard_name(pool_, shard.name), pool_.spec.name,
                                server.spec.weight, weight);
    PlanError problem = then_do(definition);
    note_moved_keys();
    return problem;
  }

  const OperatorRequest& request_;
  const cluster::ClusterMap& map_;
  const cluster::Pool& pool_;
  cluster::ClusterMap after_;  // the map after the steps so far
  OperatorCommand command_;
};

/// With --whole-shard, the name of a shard stands for its primary.
OrMessage<const Backend*> server_named(const OperatorRequest& request,
                                       const cluster::ClusterMap& map) {
  const auto pool = pool_named(map, request.pool);
  const Shard* shard =
      request.whole_shard && pool.ok() ? shard_named(*pool.value(), request.name) : nullptr;
  if (shard != nullptr) return &map.backends.at(shard->primary.backend);
  return backend_named(map, request.pool, request.name);
}

/// With --shard, the only pool that has this shard or backend needs no name.
OrMessage<const cluster::Pool*> pool_of_new_server(const OperatorRequest& request,
                                                   const cluster::ClusterMap& map) {
  std::vector<const cluster::Pool*> found;
  if (request.pool.empty() && !request.shard.empty()) {
    for (const auto& [serial, pool] : map.pools) {
      if (shard_named(pool, request.shard) != nullptr ||
          backend_named(map, pool.spec.name, request.shard).ok()) {
        found.push_back(&pool);
      }
    }
  }
  if (found.size() == 1) return found.front();
  return pool_named(map, request.pool);
}

}  // namespace

OrMessage<OperatorCommand> plan_shard_recovery(const OperatorRequest& request,
                                               const cluster::ClusterMap& map,
                                               const cluster::Pool& pool) {
  return ShardPlanner(request, map, pool).recover();
}

std::optional<OrMessage<OperatorCommand>> plan_shard_command(const std::string& verb,
                                                             const OperatorRequest& request,
                                                             const cluster::ClusterMap& map) {
  if (verb == "add") {
    const auto pool = pool_of_new_server(request, map);
    const bool asks = !request.shard.empty() || !request.shard_replicas.empty() ||
                      !request.replicate_from.empty();
    if (!pool.ok() || (pool.value()->shards.empty() && !asks)) return std::nullopt;
    return ShardPlanner(request, map, *pool.value()).add();
  }
  const auto verbs = {"eject", "drain", "weight", "replace", "remove"};
  if (std::ranges::find(verbs, verb) == verbs.end()) return std::nullopt;
  const auto server = server_named(request, map);
  if (!server.ok() || cluster::shard_of(map, *server.value()) == nullptr) return std::nullopt;
  return ShardPlanner(request, map, map.pools.at(server.value()->pool))
      .change(verb, *server.value());
}

}  // namespace quorate::control
