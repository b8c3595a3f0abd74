#include "consensus/failover/managed_servers.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"

namespace quorate::failover {
namespace {

constexpr uint64_t kMinBacklog = uint64_t{64} << 20;
constexpr uint64_t kMaxBacklog = uint64_t{1} << 30;
constexpr uint64_t kMaxReplicaBuffer = uint64_t{2} << 30;
/// min-replicas-max-lag under bounded_loss.
constexpr uint32_t kBoundedLagSeconds = 3;

/// A former primary stays a replica this long, so that its subscribers can move without a gap.
constexpr std::chrono::seconds kBeforeRelease{2};
/// A removed server that does not answer for this long keeps the group's settings.
constexpr std::chrono::seconds kGiveUpRelease{60};
/// FAILOVER has a timeout only for its first half, and holds all writes back during both.
constexpr std::chrono::seconds kLongestSwitchover{3};

/// What a managed server is to become.
enum class Goal : uint8_t {
  kInService,
  kReleased,   ///< it stays on the list, because it may have to be protected
  kForgotten,  ///< it is released, and leaves the list unless it is protected
};

Goal goal_of(const ShardServers& servers, const cluster::ManagedServer& one) {
  const cluster::BackendSerial backend = one.server.backend;
  const cluster::BackendState state = servers.state_of(backend);
  if (backend == servers.shard().primary.backend || servers.shard().find_replica(backend) ||
      (state != cluster::BackendState::kRemoved && state != cluster::BackendState::kDraining)) {
    return Goal::kInService;
  }
  // A server that has restarted gets no checkpoint, for which refusal_for_none() would wait.
  // Without a primary, its file may be the newest.
  const bool is_forgotten = servers.pool().spec.is_becoming_none && !one.released.is_set &&
                            servers.sound_primary() != nullptr;
  return is_forgotten ? Goal::kForgotten : Goal::kReleased;
}

cluster::ServerLimits without_writes(cluster::ServerLimits limits) {
  limits.min_replicas = kNoWriteReplicas;
  if (limits.max_lag_s == 0)
    limits.max_lag_s = cluster::ServerLimits().max_lag_s;  // 0 turns the rule off
  return limits;
}

/// Returns true if a write at the server would be acknowledged, and then lost.
bool must_refuse_writes(const cluster::Shard& shard, const cluster::ManagedServer& one,
                        const ServerState& seen) {
  if (one.server.backend == shard.primary.backend) return false;
  const cluster::ShardReplica* replica = shard.find_replica(one.server.backend);
  if (replica != nullptr && replica->stage == cluster::ReplicaStage::kInSync) return false;
  // This holds for a replica, too: REPLICAOF NO ONE would open it to proxies with an old map.
  if (one.fence != 0 && !mutated(cluster::ShardMutation::kLiftBeforeReplicaOf)) return true;
  if (replica != nullptr && replica->stage == cluster::ReplicaStage::kAwaited) return false;
  if (replica != nullptr && one.has_diverged && !seen.is_syncing) return true;  // it is detached
  if (seen.is_replica || mutated(cluster::ShardMutation::kLiftBeforeReplicaOf)) return false;
  // A restart takes the fence along with the keys. An operator must be able to empty a protected
  // server.
  return seen.keys == 0 ||
         (has_data_of_shard(one, seen) && !is_protected(shard, one.server.backend, seen) &&
          !std::ranges::contains(shard.unverified, one.server.backend));
}

/// Returns false while this leader must first show that it still leads. A server whose mark is gone
/// may have been released (ReleasePool), and a former leader must leave it alone.
bool may_reconfigure(ShardServers& servers, cluster::BackendSerial backend,
                     const ServerState& seen) {
  const cluster::Shard& shard = servers.shard();
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  const bool had_mark = replica != nullptr ? replica->stage != cluster::ReplicaStage::kJoining
                                           : backend == shard.primary.backend && shard.is_open();
  return !had_mark || seen.view != 0 || seen.hides_view || servers.confirm_leadership(backend);
}

void set_limits(ShardServers& servers, cluster::BackendSerial backend, const ServerState& seen,
                const cluster::ServerLimits& limits) {
  if (limits == seen.settings.limits || !may_reconfigure(servers, backend, seen)) return;
  // A former leader must not let a former primary take writes again.
  const bool lifts = refuses_writes(seen) && limits.min_replicas != kNoWriteReplicas;
  if (lifts && !seen.is_replica && !servers.confirm_leadership(backend)) return;
  servers.command(backend, SetLimits{.limits = limits, .is_conditional = seen.view != 0});
}

cluster::ServerLimits limits_in_service(const ShardServers& servers, const OffsetHistory& offsets,
                                        const cluster::ManagedServer& one,
                                        const ServerState& server) {
  const ServerConfig& seen = server.settings;
  const auto count = [&](cluster::ReplicaStage stage) {
    return static_cast<uint32_t>(
        std::ranges::count(servers.shard().replicas, stage, &cluster::ShardReplica::stage));
  };
  const bool is_primary = one.server.backend == servers.shard().primary.backend;
  cluster::ServerLimits limits = seen.limits;
  // The operator's rule holds for as many replicas as are in sync. So a primary that is cut off
  // stops, and one that the cluster knows to be alone goes on.
  const bool is_bounded = servers.pool().spec.bounded_loss;
  const uint32_t wanted = std::max<uint32_t>(one.own.min_replicas, is_bounded ? 1 : 0);
  limits.min_replicas = is_primary ? std::min(wanted, count(cluster::ReplicaStage::kInSync)) : 0;
  limits.max_lag_s =
      is_bounded && limits.min_replicas != 0 ? kBoundedLagSeconds : one.own.max_lag_s;
  if (must_refuse_writes(servers.shard(), one, server)) limits = without_writes(limits);
  limits.serves_stale = true;  // else a replica whose primary is dead hides its view
  limits.sync_delay_s = 0;
  limits.is_read_only = true;        // else a former primary acknowledges writes as a replica
  limits.ignores_max_memory = true;  // else a replica evicts keys that its primary keeps

  // The primary must keep all that is written while a replica is filled. Powers of two keep a
  // changing rate from causing many commands.
  const bool fills = is_primary && count(cluster::ReplicaStage::kJoining) > 0;
  const uint64_t rate =
      std::bit_ceil(fills ? std::min(offsets.bytes_per_second(), kMaxBacklog) : 0);
  uint64_t backlog = std::clamp(rate * 8, kMinBacklog, kMaxBacklog);
  if (seen.max_memory != 0) backlog = std::min(backlog, seen.max_memory / 16);  // it evicts keys
  limits.backlog_bytes = std::max(limits.backlog_bytes, backlog);
  if (fills) {
    const uint64_t buffer = std::clamp(rate * 64, kMinBacklog, kMaxReplicaBuffer);
    if (limits.hard_bytes != 0) limits.hard_bytes = std::max(limits.hard_bytes, buffer);
    if (limits.soft_bytes != 0) limits.soft_bytes = std::max(limits.soft_bytes, buffer);
  }
  return limits;
}

void stop_managing(ShardServers& servers, const cluster::ManagedServer& one) {
  cluster::Shard next = servers.shard();
  std::erase(next.managed, one);
  servers.propose(std::move(next));
}

/// Returns the backend that has the address of the removed server now, or nullptr.
const cluster::Backend* successor_at_address(const ShardServers& servers,
                                             const cluster::ManagedServer& one) {
  for (const auto& [serial, other] : servers.map().backends) {
    if (other.state != cluster::BackendState::kRemoved && other.spec.address == one.address)
      return &other;
  }
  return nullptr;
}

void pass_on_address(ShardServers& servers, const cluster::ManagedServer& one,
                     const cluster::Backend& other) {
  if (!one.removed_shard.empty() || cluster::shard_of(servers.map(), other) != &servers.shard() ||
      servers.shard().find_managed(other.serial)) {
    return stop_managing(servers, one);
  }
  cluster::Shard next = servers.shard();
  std::ranges::find(next.managed, one)->server.backend = other.serial;
  servers.propose(std::move(next));
}

/// After the release nobody could tell that the mark is forged, and nobody knows the true one.
void delete_forged_mark(ShardServers& servers, const cluster::ManagedServer& one,
                        const ServerState& seen) {
  const bool is_repair_near = seen.is_linked && servers.sound_primary() != nullptr;
  const bool is_fenced_soon = !seen.is_replica && one.fence != 0;
  if (is_repair_near || is_fenced_soon || !servers.confirm_leadership(one.server.backend)) return;
  servers.command(one.server.backend, seen.is_replica ? ServerAction{Detach{}} : WriteView{});
}

void release_server(ShardServers& servers, const cluster::ManagedServer& one, Goal goal) {
  const cluster::BackendSerial backend = one.server.backend;
  const bool is_removed = servers.state_of(backend) == cluster::BackendState::kRemoved;
  const cluster::Backend* successor = is_removed ? successor_at_address(servers, one) : nullptr;
  // Any other pool would never give the server its own settings back.
  if (successor != nullptr &&
      cluster::has_shard_replicas(servers.map().pools.at(successor->pool).spec.consistency)) {
    return pass_on_address(servers, one, *successor);
  }
  const ServerState* seen = servers.seen(backend);
  // A server that has refused a write, as with a full disk, may still accept its settings. So
  // does one that was loading its data.
  const PollStatus& poll_status = servers.poll_status(backend);
  const bool refuses = !poll_status.refusal.empty() && !poll_status.refusal.contains("LOADING") &&
                       poll_status.refused_action != ServerAction{WriteView{}}.index();
  if (seen == nullptr || seen->is_foreign || !seen->first_error.empty() || refuses) {
    const bool is_hopeless =
        seen != nullptr || poll_status.silent_from <= servers.now() - kGiveUpRelease;
    if (is_removed && is_hopeless) stop_managing(servers, one);
    return;
  }
  if (seen->is_loading || cluster::has_unread_writes(servers.pool(), {backend, seen->run_id}))
    return;
  const bool has_restarted = seen->run_id != one.server.run_id;
  const bool is_untouched =
      !seen->settings.is_ours && seen->settings.limits.sync_delay_s != 0 && !refuses_writes(*seen);
  if (is_removed && has_restarted && is_untouched) return stop_managing(servers, one);
  // A restart has ended all connections, and proxies refuse a process that their map does not name.
  const bool needs_checkpoint = !has_restarted && successor == nullptr && !one.released.is_set &&
                                backend != servers.shard().primary.backend;
  if (needs_checkpoint && !refuses_writes(*seen)) {
    return set_limits(servers, backend, *seen, without_writes(seen->settings.limits));
  }
  if (successor == nullptr && servers.now() - servers.primary_term_seen_at() < kBeforeRelease)
    return;
  if (seen->is_forged && backend != servers.shard().primary.backend &&
      (seen->settings.is_ours || !seen->is_replica)) {
    return delete_forged_mark(servers, one, *seen);
  }
  if (seen->settings.is_ours) {
    if (servers.clear(backend)) servers.command(backend, Release{});
    return;
  }
  if (needs_checkpoint) {
    if (one.fence != 0 || (!seen->is_replica && !seen->writes)) return;
    cluster::Shard next = servers.shard();
    next.find_managed(backend)->released = {true, seen->writes.value_or(0), seen->offset};
    return servers.propose(std::move(next));
  }
  if (one.own != seen->settings.limits && !mutated(cluster::ShardMutation::kKeepLimits)) {
    return set_limits(servers, backend, *seen, one.own);
  }
  const bool needs_protection =
      backend != servers.shard().primary.backend && is_protected(servers.shard(), backend, *seen);
  if (is_removed || (goal == Goal::kForgotten && !needs_protection)) stop_managing(servers, one);
}

void restore_diskless_load(ShardServers& servers, const cluster::ManagedServer& one,
                           const ServerState& seen) {
  const cluster::BackendSerial backend = one.server.backend;
  if (seen.settings.diskless_load == kSafeDisklessLoad && seen.run_id == one.server.run_id &&
      !seen.is_foreign) {
    if (servers.confirm_leadership(backend))
      servers.command(backend, SetDisklessLoad{one.own_diskless_load});
    return;
  }
  cluster::Shard next = servers.shard();
  next.find_managed(backend)->own_diskless_load.clear();
  servers.propose(std::move(next));
}

/// With a wrong password, no REPLICAOF can replace the primary's data. A switchover needs a true
/// password, and so does a Sentinel that still manages the server. A server that denies commands
/// might refuse its release.
bool needs_wrong_password(const ShardServers& servers, const ServerState& seen) {
  const cluster::Shard& shard = servers.shard();
  return shard.mark_key && &seen == servers.sound_primary() && !seen.settings.is_locked &&
         shard.failover_target == cluster::BackendSerial{} && !refusal_for_role(seen) &&
         seen.capabilities.refusal.empty();
}

void keep_server(ShardServers& servers, const OffsetHistory& offsets,
                 const cluster::ManagedServer& one, Goal goal) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial backend = one.server.backend;
  const ServerState* seen = servers.seen(backend);
  if (seen != nullptr && seen->is_switching_over) {
    // A former primary runs the writes that it has held as soon as its FAILOVER fails.
    if (one.fence != 0 && !refuses_writes(*seen) && seen->first_error.empty() &&
        servers.poll_status(backend).refusal.empty()) {
      return set_limits(servers, backend, *seen, without_writes(seen->settings.limits));
    }
    const bool is_stuck =
        servers.now() - servers.poll_status(backend).switching_from >= kLongestSwitchover;
    if (is_stuck && !mutated(cluster::ShardMutation::kNeverAbortSwitchover)) {
      servers.command(backend, FailoverAbort{});
    }
    return;
  }
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  // A server that replicates from the primary must not reconnect to it by itself: the primary may
  // have come back empty, with a file into which CONFIG REWRITE has put the password.
  const bool is_joining = replica != nullptr && replica->stage == cluster::ReplicaStage::kJoining;
  const bool connects = is_joining && seen != nullptr && !seen->is_linked &&
                        servers.poll_status(shard.primary.backend).miss != Miss::kRefused;
  const bool is_usable = seen != nullptr && seen->first_error.empty() && !seen->is_loading;
  const bool is_given_back = goal != Goal::kInService && is_usable && !seen->settings.is_ours &&
                             seen->settings.limits == one.own;
  if (is_usable && seen->hides_view && seen->run_id != one.server.run_id && !is_given_back) {
    // This may be a server of another shard, so it is only made to show its mark.
    cluster::ServerLimits limits = seen->settings.limits;
    limits.serves_stale = true;
    set_limits(servers, backend, *seen, limits);
  } else if (is_usable && !seen->is_replica && backend != shard.primary.backend &&
             cluster::has_unread_writes(servers.pool(), {backend, seen->run_id})) {
    set_limits(servers, backend, *seen, without_writes(seen->settings.limits));
  } else if (is_usable && seen->is_replica && !seen->settings.is_locked && !connects &&
             (replica != nullptr || seen->settings.is_ours) &&
             !mutated(cluster::ShardMutation::kKeepPassword)) {
    if (may_reconfigure(servers, backend, *seen)) servers.command(backend, ForgetPassword{});
  } else if (is_usable && !one.own_diskless_load.empty() && !is_joining) {
    restore_diskless_load(servers, one, *seen);
  } else if (goal != Goal::kInService) {
    release_server(servers, one, goal);
  } else if (is_usable) {
    const cluster::ServerLimits limits = limits_in_service(servers, offsets, one, *seen);
    if (limits != seen->settings.limits) return set_limits(servers, backend, *seen, limits);
    if (needs_wrong_password(servers, *seen) && may_reconfigure(servers, backend, *seen))
      servers.command(backend, ForgetPassword{});
  }
}

}  // namespace

void begin_managing(const ShardServers& servers, cluster::Shard& next,
                    cluster::BackendSerial backend, const ServerState& seen) {
  if (cluster::ManagedServer* one = next.find_managed(backend)) {
    if (one->server.run_id != seen.run_id) {
      one->fence = 0;
      one->apply_errors = 0;
      // The count begins again. A new process has the cluster's login only from its file.
      if (one->rewrites != cluster::ManagedServer::kNoPassword) {
        one->rewrites = seen.settings.is_ours ? cluster::ManagedServer::kSavedPassword
                                              : cluster::ManagedServer::kNoPassword;
      }
    }
    if (!seen.is_replica) one->apply_errors = seen.apply_errors;
    one->server.run_id = seen.run_id;
    one->protected_above = cluster::ManagedServer::kNotProtected;
    one->protected_after = cluster::ManagedServer::kHasAllOfView;
    one->released = {};
    return;
  }
  if (!seen.first_error.empty()) return;
  if (next.managed.size() == cluster::kMaxManaged) {
    next.managed.erase(std::ranges::find_if(next.managed, [&](const cluster::ManagedServer& one) {
      return servers.state_of(one.server.backend) == cluster::BackendState::kRemoved;
    }));
  }
  // A server that was removed and added again may still have the cluster's settings.
  const std::string& address = servers.map().backends.at(backend).spec.address;
  const auto removed = std::ranges::find(next.managed, address, &cluster::ManagedServer::address);
  cluster::ServerLimits own = removed != next.managed.end() ? removed->own : seen.settings.limits;
  if (own.min_replicas == kNoWriteReplicas) own.min_replicas = 0;
  next.managed.push_back({.server = {backend, seen.run_id},
                          .address = address,
                          .own = own,
                          .apply_errors = seen.is_replica ? 0 : seen.apply_errors,
                          .is_persistent = seen.is_persistent()});
}

void note_rewrites(cluster::Shard& next, cluster::BackendSerial backend, const ServerState& seen) {
  cluster::ManagedServer* one = next.find_managed(backend);
  if (next.mark_key && one != nullptr && one->rewrites == cluster::ManagedServer::kNoPassword)
    one->rewrites = seen.rewrites.value_or(0);
}

bool refuses_writes(const ServerState& seen) {
  const cluster::ServerLimits& limits = seen.settings.limits;
  return limits.min_replicas == kNoWriteReplicas && limits.max_lag_s != 0;
}

void keep_servers(ShardServers& servers, const OffsetHistory& offsets) {
  for (const cluster::ManagedServer& one : servers.shard().managed)
    keep_server(servers, offsets, one, goal_of(servers, one));
}

void release_servers(ShardServers& servers) {
  for (const cluster::ManagedServer& one : servers.shard().managed)
    keep_server(servers, {}, one, Goal::kForgotten);
}

}  // namespace quorate::failover
