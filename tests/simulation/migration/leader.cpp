#include "tests/simulation/migration/leader.h"

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"

namespace quorate::migration_simulation {

using cluster::BackendState;
using cluster::ReplicaStage;

void Leader::repair(size_t group, Duration delay) {
  site_.scheduler.after(delay, [this, group] {
    if (step(group)) repair(group, 4 * site_.scheduler.latency());
  });
}

void Leader::repair_at_once(size_t group) {
  while (step(group)) continue;
}

void Leader::fail_over(size_t group) {
  const std::optional<size_t> server = site_.latest().replicas[group];
  if (!server) return;
  Process& replica = site_.servers[*server];
  if (!site_.is_in_sync(replica) || !in_service(replica)) return;
  ++site_.scheduler.counts[kFailovers];
  promote(*shard_of(group), site_.servers.replicate(replica));
}

void Leader::drop_replica(size_t group) {
  const cluster::Shard* shard = shard_of(group);
  if (shard == nullptr || shard->replicas.empty()) return;
  // A replica is dropped because nobody reaches it, so its connections end.
  Process& replica = site_.servers[site_.latest().server_of(shard->replicas[0].server.backend)];
  replica.kill_clients(redis::outdated_connections(replica.client_list(), 1));
  cluster::Shard next = *shard;
  next.replicas.clear();
  ++next.view;
  site_.commit(cluster::SetShard{kPool, std::move(next)});
}

bool Leader::step(size_t group) {
  if (check_health(group)) return true;
  const cluster::Shard* shard = shard_of(group);
  return shard != nullptr && (choose_primary(*shard, group) || fill_replica(*shard, group));
}

bool Leader::check_health(size_t group) {
  const std::vector<cluster::MemberId> voters{cluster::MemberId{1}};
  for (const auto& [serial, backend] : site_.latest().map.backends) {
    const Process& process = site_.servers[server_at(backend.spec.address)];
    const bool is_up = backend.state == BackendState::kUp;
    if (process.group() != group || process.is_alive() == is_up) continue;
    if (process.is_alive()) {
      site_.commit(cluster::ReadyBackend{serial, cluster::Cause::kEvidence, voters});
    } else {
      site_.commit(cluster::EjectBackend{serial, cluster::Cause::kEvidence, false, voters});
    }
    return true;
  }
  return false;
}

bool Leader::choose_primary(cluster::Shard shard, size_t group) {
  const Process& former = site_.oracle.primary_of(group);
  if (shard.is_open() && former.is_alive()) return false;
  fail_over(group);
  if (&site_.oracle.primary_of(group) != &former) return true;
  Process& process = site_.servers[former.server];
  if (!in_service(process)) return false;
  if (shard.is_open() && process.lineage != former.lineage) {
    if (shard.rollbacks.size() == cluster::kRollbacksKept) shard.rollbacks.pop_back();
    shard.rollbacks.push_back({.from_view = shard.view});
  }
  promote(std::move(shard), process);
  return true;
}

void Leader::promote(cluster::Shard shard, Process& process) {
  site_.oracle.on_new_primary(process);
  process.primary = nullptr;
  shard.primary = *in_service(process);
  shard.replicas.clear();
  shard.since = ++shard.view;
  site_.commit(cluster::SetShard{kPool, std::move(shard)});
}

bool Leader::fill_replica(cluster::Shard shard, size_t group) {
  Process& primary = site_.oracle.primary_of(group);
  Process& process = site_.servers.replicate(site_.servers[primary.server ^ 1]);
  const std::optional<cluster::ShardServer> server = in_service(process);
  if (!shard.is_open() || !primary.is_alive() || (shard.replicas.empty() && !server)) return false;
  if (shard.replicas.empty()) {
    // It may be a former primary, which is fenced. All names here have the view 0.
    process.kill_clients(redis::outdated_connections(process.client_list(), 1));
    Servers::resync(process, primary);
    shard.replicas.push_back({*server});
  } else if (cluster::ShardReplica& replica = shard.replicas[0]; replica.server != server) {
    drop_replica(group);
    return true;
  } else if (replica.stage == ReplicaStage::kJoining) {
    replica.stage = ReplicaStage::kAwaited;
    awaited_from_[group] = primary.stream.size();
    ++shard.view;
  } else if (replica.stage == ReplicaStage::kInSync) {
    return false;
  } else if (process.offset < awaited_from_[group]) {
    repair(group, std::max(process.lags_until - site_.scheduler.now(), site_.scheduler.latency()));
    return false;
  } else {
    replica.stage = ReplicaStage::kInSync;
    if (has_files(process.disk->persistence())) process.disk->replace(process.data);
  }
  site_.commit(cluster::SetShard{kPool, std::move(shard)});
  return true;
}

const cluster::Shard* Leader::shard_of(size_t group) const {
  for (const cluster::Shard& shard : site_.latest().pool().shards) {
    if (site_.latest().server_of(shard.primary.backend) / 2 == group) return &shard;
  }
  return nullptr;
}

std::optional<cluster::ShardServer> Leader::in_service(const Process& process) const {
  for (const auto& [serial, backend] : site_.latest().map.backends) {
    if (server_at(backend.spec.address) == process.server && process.is_alive() &&
        backend.state == BackendState::kUp) {
      return cluster::ShardServer{serial, process.run_id};
    }
  }
  return std::nullopt;
}

}  // namespace quorate::migration_simulation
