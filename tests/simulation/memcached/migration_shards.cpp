// The shards of a MigrationWorld: the workers' part, the health checks, and the leader's failovers.
#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"
#include "tests/simulation/memcached/migration_world.h"

namespace quorate::memcached_simulation {

using cluster::BackendState;
using cluster::ReplicaStage;

/// The shards from before the migration begin with their replicas in sync.
void MigrationWorld::open_shards() {
  const Map map = map_;
  for (cluster::Shard shard : map->pools.at(kPool).shards) {
    const auto process_of = [&](const std::string& name) {
      const cluster::Backend& backend = *map->find_backend(kPool, name);
      return cluster::ShardServer{backend.serial, servers_[server_at(backend)].model.run_id()};
    };
    shard.view = shard.since = 1;
    shard.primary = process_of(shard.name);
    shard.replicas = {{process_of(shard.name + "2"), ReplicaStage::kInSync}};
    const group::Outcome outcome = commit(cluster::SetShard{kPool, shard});
    ASSERT(std::holds_alternative<group::Done>(outcome));
  }
}

void MigrationWorld::adopt_shards(Proxy& proxy) {
  const auto server_of = [this](cluster::BackendSerial serial, bool counts_as_copy) {
    return memcached::CacheServer{
        .id = static_cast<cluster::BackendId>(server_at(map_->backends.at(serial))),
        .serial = serial,
        .counts = counts_as_copy};
  };
  auto before = std::exchange(proxy.shards, {});
  for (const cluster::Shard& shard : pool().shards) {
    memcached::ShardInvalidator::Config config{.primary = server_of(shard.primary.backend, false),
                                               .replicas = {},
                                               .view = shard.view,
                                               .since = shard.since,
                                               .max_bytes = 100'000};
    for (const cluster::ShardReplica& replica : shard.replicas) {
      config.replicas.push_back(
          server_of(replica.server.backend, replica.stage == ReplicaStage::kInSync));
    }
    const size_t node = config.primary.id % kNodes;
    proxy.shards[node] = before[node] != nullptr
                             ? std::move(before[node])
                             : std::make_unique<memcached::ShardInvalidator>(random_.next());
    proxy.shards[node]->adopt(config, now());
  }
}

base::Instant MigrationWorld::carry_out_shards(Proxy& proxy) {
  base::Instant deadline = base::kNever;
  for (size_t node = 0; node < kNodes; ++node) {
    if (proxy.shards[node] == nullptr) continue;
    send_all(proxy, proxy.shards[node]->out(),
             [this, &proxy, node](const memcached::Tag& tag, std::string_view reply) {
               if (const auto& shard = proxy.shards[node])
                 shard->on_reply(tag, reply, now(), wall());
               at(now(), [this, &proxy] { carry_out(proxy); });
             });
    deadline = std::min(deadline, proxy.shards[node]->next_deadline());
  }
  return deadline;
}

void MigrationWorld::step_failover() {
  control::CacheFailover::Output output = failover_.step(*map_, now());
  for (const cluster::SetShard& change : output.changes) {
    after(within(2 * latency_), [this, change] {
      const cluster::Shard* shard = pool().find_shard(change.next.name);
      const bool promotes =
          shard != nullptr && shard->primary.backend != change.next.primary.backend;
      if (!std::holds_alternative<group::Done>(commit(change)) || !promotes) return;
      ++counts[kFailovers];
      has_failed_over_ = true;
      count_fault(now());
    });
  }
  for (control::CacheCommand& command : output.commands) {
    const size_t number = server_at(map_->backends.at(command.server));
    after(within(latency_), [this, number, command = std::move(command)] {
      control::CacheResult result{.failure = "down"};
      if (servers_[number].is_up) {
        if (command.flushes) say("the leader flushes %zu", number);
        std::string requests;
        append_command(requests, memcached::CommandSet::kMeta, command);
        result = read_result(command, servers_[number].model.execute(requests, -1, now()));
      }
      after(within(latency_), [this, serial = command.server, result = std::move(result)] {
        failover_.on_result(serial, result, now());
      });
    });
  }
}

void MigrationWorld::check_health() {
  const Map map = map_;
  const std::vector voters = {cluster::MemberId{1}};
  for (const auto& [serial, backend] : map->backends) {
    const Server& server = servers_[server_at(backend)];
    if (server.is_up &&
        (backend.state == BackendState::kJoining || backend.state == BackendState::kEjected)) {
      commit(cluster::ReadyBackend{serial, cluster::Cause::kEvidence, voters});
    } else if (!server.is_up && backend.state == BackendState::kUp && now() >= server.ejected_at) {
      commit(cluster::EjectBackend{serial, cluster::Cause::kEvidence, false, voters});
    }
  }
}

void MigrationWorld::drain(size_t node, base::Instant end) {
  const cluster::Shard* shard = pool().find_shard(specs_of(node).front().name);
  if (shard == nullptr) return;
  const cluster::BackendSerial primary = shard->primary.backend;
  commit(cluster::DrainBackend{primary, true});
  at(end,
     [this, primary] { commit(cluster::ReadyBackend{primary, cluster::Cause::kOperator, {}}); });
}

void MigrationWorld::check_replicas() {
  for (const cluster::Shard& shard : pool().shards) {
    const size_t primary = server_at(map_->backends.at(shard.primary.backend));
    for (const cluster::ShardReplica& replica : shard.replicas) {
      for (size_t key = 0; key < keys_.size() && replica.stage == ReplicaStage::kInSync; ++key) {
        if (owner_of(*map_, keys_[key]) != primary) continue;
        check_item(proxies_.front(), server_at(map_->backends.at(replica.server.backend)), key,
                   least_version(proxies_.front(), key));
      }
    }
  }
}

}  // namespace quorate::memcached_simulation
