#include "consensus/cluster/changes/saves.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

/// Returns true if the pool relies on the data in the server's memory.
bool has_current_data(const ClusterMap& map, const Backend& server) {
  if (server.state == BackendState::kRemoved) return false;
  const bool is_ejected = server.state == BackendState::kEjected;
  if (map.pools.at(server.pool).spec.is_quorum())
    return server.incarnation && !is_ejected && !server.is_faulty();
  const Shard* shard = shard_of(map, server);
  if (shard == nullptr) {
    return server.spec.spare ? server.stands_in_for != BackendSerial{}
                             : server.state == BackendState::kUp || is_ejected;
  }
  const ShardReplica* replica = shard->find_replica(server.serial);
  return shard->primary.backend == server.serial ||
         (replica != nullptr && replica->stage == ReplicaStage::kInSync && !is_ejected);
}

bool is_or_was_replica(const SlotReplicas& replica_set, BackendSerial server) {
  return std::ranges::any_of(replica_set.all(), [&](const SlotReplicas::Place& place) {
    return place.backend == server || place.former == server;
  });
}

/// Returns the other servers that have data of `server` in their memory, ascending.
std::vector<const Backend*> successors_of(const ClusterMap& map, const Backend& server) {
  const Pool& pool = map.pools.at(server.pool);
  std::vector<const Backend*> others;
  if (const Shard* shard = shard_of(map, server)) {
    if (shard->find_managed(server.serial) != nullptr) others = servers_of(map, pool, *shard);
  }
  for (const SlotReplicas& replica_set : pool.replica_sets) {
    if (!is_or_was_replica(replica_set, server.serial)) continue;
    for (const SlotReplicas::Place& place : replica_set.all()) {
      if (place.backend != BackendSerial{}) others.push_back(&map.backends.at(place.backend));
    }
  }
  std::ranges::sort(others, {}, &Backend::serial);
  others.erase(std::unique(others.begin(), others.end()), others.end());
  std::erase_if(others, [&](const Backend* one) {
    return one->serial == server.serial || !has_current_data(map, *one);
  });
  return others;
}

/// Returns what a shard's record of the server says, or nullopt. The leader writes that record
/// before the server gets data, and Backend::persistence a moment later.
std::optional<bool> is_persistent_by_shard(const ClusterMap& map, const Backend& server) {
  const Shard* shard = shard_of(map, server);
  const ManagedServer* known = shard != nullptr ? shard->find_managed(server.serial) : nullptr;
  return known != nullptr ? std::optional(known->is_persistent) : std::nullopt;
}

/// Returns true if there are servers, and each is known to keep less on disk than `level` does.
bool all_persist_less(const ClusterMap& map, const std::vector<const Backend*>& servers,
                      Persistence level) {
  return !servers.empty() && std::ranges::all_of(servers, [&](const Backend* one) {
    return persists_less(map, *one, level);
  });
}

/// Returns the gate that opens when the servers of `request` have finished the request `number`.
SaveGate gate_of_request(const ClusterMap& map, RequestSave request, uint64_t number) {
  SaveGate gate;
  bool is_requested = true;
  for (const BackendSerial serial : request.servers) {
    const Saves& saves = map.backends.at(serial).saves;
    if (number == 0 || saves.finished < number) gate.is_open = false;
    if (number == 0 || saves.requested < number) is_requested = false;
  }
  request.least = std::max(request.least, Persistence::kNone);
  if (!is_requested) gate.request = std::move(request);
  return gate;
}

void finish_saves(Saves& saves, uint64_t number) {
  saves.finished = std::max(saves.finished, number);
  saves.problem.clear();
  if (!saves.is_pending()) saves.least = Persistence::kUnknown;
}

}  // namespace

Persistence least_persistence(const ClusterMap& map, const Backend& server) {
  const bool has_only_shard_record =
      server.persistence == Persistence::kUnknown && is_persistent_by_shard(map, server) == true;
  return has_only_shard_record ? Persistence::kSnapshots : server.persistence;
}

bool persists_less(const ClusterMap& map, const Backend& server, Persistence level) {
  if (server.persistence != Persistence::kUnknown) return server.persistence < level;
  return has_files(level) && is_persistent_by_shard(map, server) == false;
}

RequestSave save_of_pool(const ClusterMap& map, const Pool& pool) {
  RequestSave request{.pool = pool.serial, .least = Persistence::kNone};
  for (const Backend* server : map.backends_in(pool.serial)) {
    if (has_current_data(map, *server) && server->persistence != Persistence::kNone)
      request.servers.push_back(server->serial);
  }
  return request;
}

RequestSave save_before_none(const ClusterMap& map, const Pool& pool) {
  RequestSave request{.pool = pool.serial, .least = Persistence::kNone};
  for (const Shard& shard : pool.shards) {
    std::vector<const Backend*> servers = servers_of(map, pool, shard);
    std::erase_if(servers,
                  [&](const Backend* one) { return !has_files(least_persistence(map, *one)); });
    if (servers.size() < 2) continue;
    // A failover can still make any of them the primary.
    for (const Backend* one : servers) request.servers.push_back(one->serial);
  }
  return request;
}

std::vector<const Backend*> pending_saves(const ClusterMap& map, const Pool& pool) {
  std::vector<const Backend*> servers = map.backends_in(pool.serial);
  std::erase_if(servers, [&](const Backend* one) {
    return !one->saves.is_pending() || !has_current_data(map, *one);
  });
  return servers;
}

std::optional<std::string> save_waits_for(const ClusterMap& map, const Pool& pool) {
  const std::vector<const Backend*> servers = pending_saves(map, pool);
  if (servers.empty()) return std::nullopt;
  const auto stuck =
      std::ranges::find_if(servers, [](const Backend* one) { return !one->saves.problem.empty(); });
  if (stuck != servers.end()) {
    return (*stuck)->spec.address + " " + (*stuck)->saves.problem + " (quorate pool save -p " +
           pool.spec.name + " --force goes on without its save)";
  }
  return servers.front()->spec.address +
         (servers.size() > 1 ? " and " + std::to_string(servers.size() - 1) + " more have"
                             : " has") +
         " not saved yet";
}

SaveGate gate_of_files(const ClusterMap& map, const Backend& server) {
  if (!has_files(least_persistence(map, server)) || server.is_faulty()) return {};
  RequestSave request{.pool = server.pool, .replaced = server.serial};
  for (const Backend* other : successors_of(map, server)) {
    // A replica of a shard has no log for a while after a full resync.
    const bool is_synced = other->persistence == Persistence::kAlways && other->incarnation;
    if (other->persistence != Persistence::kNone && !is_synced)
      request.servers.push_back(other->serial);
  }
  return gate_of_request(map, std::move(request), server.saves.awaited);
}

SaveGate gate_of_move(const ClusterMap& map, const Pool& pool, const SlotRun& run,
                      uint64_t number) {
  const SlotReplicas& before = pool.replica_sets[run.replica_set];
  const SlotReplicas& after = pool.replica_sets[run.next];
  Persistence leaving = Persistence::kUnknown;
  for (const SlotReplicas::Place& place : before.all()) {
    const auto old =
        map.backends.find(place.backend != BackendSerial{} ? place.backend : place.former);
    if (old != map.backends.end() && !after.contains(old->first) && !old->second.is_faulty())
      leaving = std::max(leaving, old->second.persistence);
  }
  if (!has_files(leaving)) return {};
  std::vector<const Backend*> arriving;
  std::vector<const Backend*> staying;
  for (const SlotReplicas::Place& place : after.all()) {
    const auto one = map.backends.find(place.backend);
    if (one == map.backends.end() || !has_current_data(map, one->second)) continue;
    (before.contains(place.backend) ? staying : arriving).push_back(&one->second);
  }
  RequestSave request{.pool = pool.serial};
  if (!arriving.empty() || all_persist_less(map, staying, leaving)) request.least = leaving;
  for (const Backend* one : arriving.empty() ? staying : arriving) {
    if (one->saves.skipped_in != pool.epoch) request.servers.push_back(one->serial);
  }
  std::ranges::sort(request.servers);
  return gate_of_request(map, std::move(request), number);
}

bool persists_most(const ClusterMap& map, const Backend& server) {
  const Persistence own = least_persistence(map, server);
  return has_files(own) && all_persist_less(map, successors_of(map, server), own);
}

namespace steps {

Verdict check(const ClusterMap& map, const RequestSave& change) {
  const auto is_of_pool = [&](BackendSerial serial) {
    const auto found = map.backends.find(serial);
    return found != map.backends.end() && found->second.pool == change.pool;
  };
  if (map.pools.at(change.pool).spec.protocol != Protocol::kRedis)
    return refuse(RefusalKind::kInvalid, "only Redis servers can save");
  if (!std::ranges::all_of(change.servers, is_of_pool) ||
      (change.replaced != BackendSerial{} && !is_of_pool(change.replaced))) {
    return no_such("backend");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RequestSave& change) {
  const uint64_t request = ++map.epoch;
  for (const BackendSerial serial : change.servers) {
    Saves& saves = map.backends.at(serial).saves;
    if (!saves.is_pending()) saves.problem.clear();
    saves.requested = request;
    saves.least = std::max(saves.least, change.least);
    if (!change.skips) continue;
    finish_saves(saves, request);
    saves.skipped_in = map.pools.at(change.pool).epoch;
  }
  if (change.replaced != BackendSerial{}) map.backends.at(change.replaced).saves.awaited = request;
  return {request};
}

Verdict check(const ClusterMap& map, const NoteSave& change) {
  const Backend& server = map.backends.at(change.backend);
  if (change.problem.size() > kMaxTextBytes)
    return refuse(RefusalKind::kInvalid, "the problem of a save is too long");
  if (change.request <= server.saves.finished || change.request > server.saves.requested)
    return conflict(map, server, "does not wait for this save");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteSave& change) {
  Saves& saves = map.backends.at(change.backend).saves;
  if (change.problem.empty()) finish_saves(saves, change.request);
  saves.problem = change.problem;
  // Optional requests are dropped, and do not count as finished. The problem stays for the command.
  if (!change.problem.empty() && saves.least == Persistence::kUnknown)
    saves.requested = saves.finished;
  return {number(change.backend)};
}

}  // namespace steps
}  // namespace quorate::cluster
