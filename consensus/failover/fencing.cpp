#include "consensus/failover/fencing.h"

#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/data_order.h"
#include "consensus/failover/managed_servers.h"

namespace quorate::failover {
namespace {

/// The time in which a healthy worker learns of a fence. Safety does not depend on it.
constexpr std::chrono::seconds kTimeToLearn{1};
/// A list of many clients costs the server milliseconds.
constexpr std::chrono::milliseconds kBetweenLists{100};
constexpr std::chrono::milliseconds kWhileReplicating{5};

}  // namespace

void Fencing::step(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  std::erase_if(attempts_, [&](const auto& entry) {
    return !shard.find_managed(entry.first) && entry.first != shard.primary.backend;
  });
  // While the mark was missing, any proxy may have connected.
  const ServerState* primary = servers.sound_primary();
  if (!shard.is_fencing || (primary != nullptr && primary->view == 0))
    attempts_.erase(shard.primary.backend);
  if (shard.is_fencing) fence_primary(servers);
  for (const cluster::ManagedServer& one : shard.managed) {
    if (one.fence != 0) fence_former_primary(servers, one);
  }
}

void Fencing::fence_primary(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial backend = shard.primary.backend;
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr || primary->view == 0 || primary->mark.fence != shard.fence) return;
  Attempt* attempt = end_connections(servers, backend, *primary, shard.fence);
  if (attempt == nullptr) return;
  // What was acknowledged by the older consistency must reach the replicas, too.
  if (!attempt->offset) {
    if (servers.sound_primary(attempt->ended) == nullptr) return servers.hurry(backend);
    attempt->offset = primary->offset;
  }
  for (const cluster::ShardReplica& replica : shard.replicas) {
    if (replica.stage == cluster::ReplicaStage::kJoining ||
        mutated(cluster::ShardMutation::kFenceWithoutReplicas)) {
      continue;
    }
    const ServerState* seen = servers.seen(replica.server.backend);
    if (seen == nullptr || seen->replid != primary->replid || seen->offset < *attempt->offset) {
      return servers.hurry(replica.server.backend, kWhileReplicating);
    }
  }
  cluster::Shard next = shard;
  next.is_fencing = false;
  servers.propose(std::move(next));
}

void Fencing::fence_former_primary(ShardServers& servers, const cluster::ManagedServer& one) {
  const cluster::BackendSerial backend = one.server.backend;
  const ServerState* seen = servers.seen(backend);
  if (seen == nullptr) return;
  if (seen->run_id == one.server.run_id && !seen->is_foreign &&
      !mutated(cluster::ShardMutation::kReleaseWithoutFence)) {
    if (seen->hides_view || seen->is_switching_over) return;
    // Proxies refuse a server without a mark, too. A replica gets the fence from its primary.
    // The new mark must not give a forged view a true MAC.
    const bool is_forged =
        seen->is_forged || (seen->settings.claim.view != 0 && seen->view > servers.shard().view &&
                            authentic_view(servers.shard(), *seen) == 0 &&
                            seen->mark.origin == servers.mark(0, 0).origin);
    const uint32_t view = is_forged ? seen->settings.claim.view : seen->view;
    if (view != 0 && (is_forged || seen->mark.fence < one.fence)) {
      const bool joins = servers.shard().find_replica(backend) != nullptr;
      if (seen->is_replica || joins || !refuses_writes(*seen)) return;
      const cluster::Origin origin = (seen->is_forged ? servers.mark(0, 0) : seen->mark).origin;
      const cluster::DataMark mark =
          with_mac({view, one.fence, origin}, servers.map().generation, servers.shard().mark_key);
      if (servers.confirm_leadership(backend)) servers.command(backend, WriteView{mark});
      return;
    }
    if (end_connections(servers, backend, *seen, one.fence) == nullptr) return;
  }
  cluster::Shard next = servers.shard();
  next.find_managed(backend)->fence = 0;
  servers.propose(std::move(next));
}

Fencing::Attempt* Fencing::end_connections(ShardServers& servers, cluster::BackendSerial backend,
                                           const ServerState& seen, uint32_t fence) {
  Attempt& attempt = attempts_[backend];
  if (attempt.fence != fence) attempt = {fence, servers.tick(), servers.now()};
  if (attempt.ended != 0) return &attempt;
  const bool is_listed = seen.outdated && servers.seen(backend, attempt.marked) != nullptr;
  if ((is_listed && seen.outdated->empty()) || servers.is_done(backend, attempt.killed) ||
      mutated(cluster::ShardMutation::kFenceWithoutKill)) {
    attempt.ended = servers.tick();
    return &attempt;
  }
  if ((is_listed || seen.capabilities.denies_client_list) &&
      servers.now() - attempt.marked_at >= kTimeToLearn) {
    const KillClients kill = is_listed ? KillClients{*seen.outdated} : KillClients{};
    if (const LogicalTime command = servers.command(backend, kill)) attempt.killed = command;
  } else if (servers.now() >= attempt.next_list && servers.list_clients(backend, fence)) {
    const bool may_be_refused = !seen.capabilities.warning.empty();
    attempt.next_list = servers.now() + (may_be_refused ? kTimeToLearn : kBetweenLists);
  }
  return nullptr;
}

}  // namespace quorate::failover
