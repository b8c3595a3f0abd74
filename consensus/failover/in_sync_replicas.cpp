#include "consensus/failover/in_sync_replicas.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/mark_judgment.h"
#include "consensus/failover/promotion.h"

namespace quorate::failover {
namespace {

constexpr std::chrono::milliseconds kLongestAck{500};
/// A leader that was itself stopped has missed the answers of both servers.
constexpr size_t kAnswersOfPrimary = 3;
constexpr std::chrono::milliseconds kWhileAwaited{5};

/// The time for another voter to take the leadership over, if this leader alone misses a replica.
constexpr std::chrono::seconds kLeaderTransferTime{3};

/// Returns true if only the link between the leader and the replica seems to be broken. A firewall
/// can refuse a connection, too; but a replica that has died is also missing at its primary.
bool is_missed_only_here(const ShardServers& servers, const OffsetHistory& offsets,
                         cluster::BackendSerial backend) {
  const base::Instant silent_from = servers.poll_status(backend).silent_from;
  // If no voter reaches both servers, then none acknowledges a write before the drop.
  const bool can_wait = servers.answer_same_voter(backend, servers.shard().primary.backend) ||
                        silent_from > servers.now() - kLeaderTransferTime;
  return servers.answers_others(backend) && can_wait && servers.sound_primary() != nullptr &&
         offsets.has_kept_replicas(servers.shard().replicas.size(), silent_from - kLongestAck);
}

bool is_out_of_sync(const ShardServers& servers, const OffsetHistory& offsets,
                    const cluster::ShardReplica& replica) {
  const PollStatus& poll_status = servers.poll_status(replica.server.backend);
  if (servers.state_of(replica.server.backend) != cluster::BackendState::kUp) return true;
  if (poll_status.miss == Miss::kRefused ||
      (poll_status.silent_from <= servers.now() - kLongestAck &&
       offsets.answers_after(poll_status.silent_from) >= kAnswersOfPrimary)) {
    return !is_missed_only_here(servers, offsets, replica.server.backend);
  }
  if (!poll_status.seen) return false;
  const ServerState& seen = *poll_status.seen;
  const ServerState* primary = servers.sound_primary();
  const bool is_unable = primary != nullptr && (seen.replid != primary->replid ||
                                                refusal_for_software(*primary, seen).has_value());
  return seen.run_id != replica.server.run_id || seen.is_loading || !seen.is_linked || is_unable ||
         offsets.lag_of(seen.offset, poll_status.asked_at).time >= kLongestAck;
}

cluster::Shard without_replica(const ShardServers& servers, cluster::BackendSerial backend) {
  cluster::Shard next = servers.shard();
  if (next.failover_target == backend) next.failover_target = {};
  std::erase_if(next.replicas,
                [&](const cluster::ShardReplica& one) { return one.server.backend == backend; });
  // The new view marks the primary's data as newer than the replica's.
  const ServerState* seen = servers.seen(backend);
  next.view = std::max(next.view, seen == nullptr ? 0 : seen->view) + 1;
  // Nobody will fence this server later, and a proxy with an old map would read there for ever.
  cluster::ManagedServer* known = next.find_managed(backend);
  if (servers.pool().spec.is_becoming_none && known != nullptr)
    known->fence = next.fence = next.view;
  return next;
}

/// An operator's CONFIG REWRITE during the join has saved the password, with which the server could
/// reconnect after a restart. So the leader repeats that command, at the time `rewritten`.
bool is_file_without_password(ShardServers& servers, const cluster::ManagedServer& known,
                              const ServerState& seen, LogicalTime& rewritten) {
  const cluster::BackendSerial backend = known.server.backend;
  if (known.rewrites == cluster::ManagedServer::kNoPassword || seen.rewrites == known.rewrites ||
      servers.is_done(backend, rewritten) || mutated(cluster::ShardMutation::kKeepSavedPassword)) {
    return true;
  }
  if (!seen.rewrites) {
    servers.hurry(backend);
  } else if (!refuses_writes(seen)) {
    rewritten = servers.command(backend, RewriteConfig{});
  }
  return false;
}

/// A proxy that knows this view waits for the replica. Any other proxy is stopped by the view in
/// the primary's data. The replica has all that was written before that view.
void mark_in_sync(ShardServers& servers, const cluster::ShardReplica& replica,
                  LogicalTime& rewritten) {
  const cluster::BackendSerial backend = replica.server.backend;
  const ServerState* primary = servers.sound_primary();
  const ServerState* seen = servers.seen(backend);
  if (primary == nullptr || seen == nullptr) return;
  if (seen->view != servers.shard().view && !mutated(cluster::ShardMutation::kInSyncWithoutView)) {
    if (primary->view == servers.shard().view) servers.hurry(backend, kWhileAwaited);
    return;
  }
  if (!seen->settings.is_locked && !mutated(cluster::ShardMutation::kKeepPassword)) return;
  // See fencing.h.
  const cluster::ManagedServer* known = servers.shard().find_managed(backend);
  if (known != nullptr && known->fence != 0 &&
      !mutated(cluster::ShardMutation::kInSyncBeforeFence)) {
    return;
  }
  if (known != nullptr && !is_file_without_password(servers, *known, *seen, rewritten)) return;
  cluster::Shard next = servers.shard();
  if (known != nullptr) next.find_managed(backend)->rewrites = cluster::ManagedServer::kNoPassword;
  std::ranges::find(next.replicas, replica)->stage = cluster::ReplicaStage::kInSync;
  next.replid = primary->replid;
  servers.propose(std::move(next));
}

/// Returns true if no voter reaches the primary, or if it no longer has the shard's data. The
/// voters cannot eject it yet, because the shard has no replica to promote.
bool has_primary_failed(const ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const PollStatus& poll_status = servers.poll_status(shard.primary.backend);
  if (!poll_status.run_id.empty() && poll_status.run_id != shard.primary.run_id) return true;
  if (const std::optional<ServerState>& seen = poll_status.seen) {
    return seen->is_replica || seen->is_foreign ||
           (!seen->is_loading && seen->view < shard.since && !shares_history(shard, *seen));
  }
  return poll_status.miss && !servers.answers_others(shard.primary.backend) &&
         (poll_status.miss == Miss::kRefused ||
          poll_status.silent_from <= servers.now() - kLongestAck);
}

}  // namespace

void drop_replica(ShardServers& servers, cluster::BackendSerial backend) {
  servers.propose(without_replica(servers, backend));
}

bool reinstate_eligible(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  if (shard.eligible.empty() || !has_primary_failed(servers) ||
      mutated(cluster::ShardMutation::kNeverReinstate)) {
    return false;
  }
  for (const cluster::ShardServer& server : shard.eligible) {
    const ServerState* seen = servers.seen(server.backend);
    // A server that somebody has detached may have writes of its own.
    if (seen == nullptr || !seen->is_replica || seen->replid != shard.replid) continue;
    const cluster::ShardReplica replica{server, cluster::ReplicaStage::kInSync,
                                        seen->settings.priority != 0};
    if (!can_become_primary(servers, replica, *seen)) continue;
    cluster::Shard next = without_replica(servers, server.backend);
    next.replicas.push_back(replica);
    servers.propose(std::move(next));
    return true;
  }
  return false;
}

bool note_fitness(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  for (const cluster::ManagedServer& one : shard.managed) {
    const cluster::BackendSerial backend = one.server.backend;
    const ServerState* seen = servers.seen(backend);
    if (seen == nullptr || seen->is_foreign) continue;
    if (seen->first_error.empty() && seen->is_persistent() != one.is_persistent) {
      cluster::Shard next = shard;
      next.find_managed(backend)->is_persistent = seen->is_persistent();
      servers.propose(std::move(next));
      return true;
    }
    // A server that an operator has named replicates until its promotion.
    if (backend == shard.primary.backend && !shard.primary.run_id.empty()) continue;
    const cluster::ShardReplica* replica = shard.find_replica(backend);
    const bool has_errors = has_apply_errors(&one, *seen) && has_data_of_shard(one, *seen);
    const bool is_promotable = !refusal_for_promotion(*seen);
    const bool is_reset =
        seen->run_id == one.server.run_id && seen->apply_errors < one.apply_errors;
    // The priority is unknown while CONFIG GET fails.
    const bool has_new_fitness = replica != nullptr && replica->is_promotable != is_promotable &&
                                 (seen->first_error.empty() || !is_promotable);
    // ReplicaSync watches the errors of a server that has diverged, and is joining again.
    const bool is_awaited = replica != nullptr && replica->stage != cluster::ReplicaStage::kJoining;
    if (has_errors && (!one.has_diverged || is_awaited)) {
      cluster::Shard next = replica != nullptr ? without_replica(servers, backend) : shard;
      next.find_managed(backend)->has_diverged = true;
      servers.propose(std::move(next));
      return true;
    }
    if (!is_reset && !has_new_fitness) continue;
    cluster::Shard next = shard;
    if (is_reset) next.find_managed(backend)->apply_errors = 0;
    if (has_new_fitness) std::ranges::find(next.replicas, *replica)->is_promotable = is_promotable;
    servers.propose(std::move(next));
    return true;
  }
  return false;
}

void InSyncReplicas::step(ShardServers& servers, const OffsetHistory& offsets) {
  const cluster::Shard& shard = servers.shard();
  std::erase_if(doubts_, [&](const auto& doubt) { return !shard.find_replica(doubt.first); });
  std::erase_if(rewritten_, [&](const auto& one) { return !shard.find_replica(one.first); });
  for (const cluster::ShardReplica& replica : shard.replicas) {
    const cluster::BackendSerial backend = replica.server.backend;
    if (replica.stage == cluster::ReplicaStage::kJoining ||
        !is_out_of_sync(servers, offsets, replica)) {
      doubts_.erase(backend);
      if (replica.stage == cluster::ReplicaStage::kAwaited)
        mark_in_sync(servers, replica, rewritten_[backend]);
      continue;
    }
    const LogicalTime doubt = doubts_.try_emplace(backend, servers.tick()).first->second;
    if (servers.sound_primary(doubt) != nullptr ||
        mutated(cluster::ShardMutation::kDropWithoutPrimary)) {
      drop_replica(servers, backend);
    } else if (servers.poll_status(shard.primary.backend).asked < doubt) {
      servers.hurry(shard.primary.backend);
    }
  }
}

}  // namespace quorate::failover
