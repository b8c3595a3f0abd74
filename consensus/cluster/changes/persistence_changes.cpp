// NotePersistence: the record of what a server's files can hold. The leader proposes it
// (proxy/control/persistence).
//
// A new process has loaded what the old one wrote. So its settings may lower the record at once,
// but they raise it only after the pool has decided what the restart has cost.
#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

/// Returns true if the pool has no decision left about an earlier process of the backend.
bool is_restart_decided(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = map.pools.at(backend.pool).spec;
  if (spec.is_quorum()) return static_cast<bool>(backend.incarnation);
  const Shard* shard = shard_of(map, backend);
  if (shard == nullptr || !has_shard_replicas(spec.consistency)) return true;
  const ShardServer process{backend.serial, backend.run_id};
  if (shard->primary.backend == backend.serial)
    return !shard->is_open() || shard->primary == process;
  if (const ShardReplica* replica = shard->find_replica(backend.serial))
    return replica->server == process;
  const ManagedServer* known = shard->find_managed(backend.serial);
  return known == nullptr || known->server == process;
}

}  // namespace

bool changes_record(const ClusterMap& map, const NotePersistence::Server& server) {
  const auto found = map.backends.find(server.backend);
  if (found == map.backends.end() || found->second.run_id != server.run_id) return false;
  const Backend& backend = found->second;
  return server.persistence < backend.persistence ||
         (server.persistence > backend.persistence && is_restart_decided(map, backend));
}

namespace steps {

Verdict check(const ClusterMap&, const NotePersistence&) { return std::nullopt; }

Applied carry_out(ClusterMap& map, const NotePersistence& change) {
  for (const NotePersistence::Server& server : change.servers) {
    if (changes_record(map, server))
      map.backends.at(server.backend).persistence = server.persistence;
  }
  for (const auto& [serial, time_ms] : change.busy_thresholds) {
    if (map.backends.contains(serial)) map.backends.at(serial).busy_threshold_ms = time_ms;
  }
  return {};
}

}  // namespace steps
}  // namespace quorate::cluster
