#include "consensus/failover/upkeep.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"

namespace quorate::failover {
namespace {

constexpr uint64_t kLeastBacklog = uint64_t{64} << 20;
constexpr uint64_t kMostBacklog = uint64_t{1} << 30;
constexpr uint64_t kMostReplicaBuffer = uint64_t{2} << 30;
/// min-replicas-max-lag under bounded_loss.
constexpr uint32_t kBoundedLagSeconds = 3;
/// min-replicas-to-write of a server that must take no writes.
constexpr uint32_t kNoWriteReplicas = 99;

/// A former primary stays a replica this long, so that its subscribers can move without a gap.
constexpr std::chrono::seconds kBeforeRelease{2};
/// A removed server that does not answer for this long keeps the group's settings.
constexpr std::chrono::seconds kGiveUpRelease{60};
/// FAILOVER has a timeout only for its first half, and holds all writes back during both.
constexpr std::chrono::seconds kLongestHandOver{3};
constexpr std::chrono::milliseconds kFirstLookAtFollowers{300};

cluster::ServerLimits without_writes(cluster::ServerLimits limits) {
  limits.min_replicas = kNoWriteReplicas;
  if (limits.max_lag_s == 0)
    limits.max_lag_s = cluster::ServerLimits().max_lag_s;  // 0 turns the rule off
  return limits;
}

/// Returns true if a write at the server would be acknowledged, and then lost.
bool must_refuse_writes(const cluster::Shard& shard, const cluster::Enlisted& one,
                        const Sighting& seen) {
  if (one.server.backend == shard.primary.backend) return false;
  const cluster::Follower* follower = shard.find_follower(one.server.backend);
  if (follower != nullptr && follower->stage != cluster::FollowerStage::kJoining) return false;
  if (follower != nullptr && one.has_diverged && !seen.is_syncing) return true;  // it is detached
  if (seen.is_replica || mutated(cluster::ShardMutation::kLiftBeforeReplicaOf)) return false;
  // A restart takes the fence along with the keys. An operator must be able to empty a spared
  // server.
  return one.fence != 0 || seen.keys == 0 ||
         (has_data_of_shard(one, seen) && !is_spared(shard, one.server.backend, seen));
}

void set_limits(Desk& desk, cluster::BackendSerial backend, const Sighting& seen,
                const cluster::ServerLimits& limits) {
  if (limits == seen.settings.limits) return;
  // A former leader must not let a former primary take writes again.
  const bool lifts = refuses_writes(seen) && limits.min_replicas != kNoWriteReplicas;
  if (lifts && !seen.is_replica && !desk.confirm_leadership(backend)) return;
  desk.order(backend, SetLimits{limits});
}

cluster::ServerLimits limits_in_service(const Desk& desk, const Trail& trail,
                                        const cluster::Enlisted& one, const Sighting& server) {
  const Settings& seen = server.settings;
  const auto count = [&](cluster::FollowerStage stage) {
    return static_cast<uint32_t>(
        std::ranges::count(desk.shard().followers, stage, &cluster::Follower::stage));
  };
  const bool leads = one.server.backend == desk.shard().primary.backend;
  cluster::ServerLimits limits = seen.limits;
  // The operator's rule holds for as many replicas as are in sync. So a primary that is cut off
  // stops, and one that the cluster knows to be alone goes on.
  const bool is_bounded = desk.pool().rules.bounded_loss;
  const uint32_t wanted = std::max<uint32_t>(one.own.min_replicas, is_bounded ? 1 : 0);
  limits.min_replicas = leads ? std::min(wanted, count(cluster::FollowerStage::kCounts)) : 0;
  limits.max_lag_s =
      is_bounded && limits.min_replicas != 0 ? kBoundedLagSeconds : one.own.max_lag_s;
  if (must_refuse_writes(desk.shard(), one, server)) limits = without_writes(limits);
  limits.serves_stale = true;  // else a follower whose primary is dead hides its view
  limits.sync_delay_s = 0;
  limits.is_read_only = true;        // else a former primary acknowledges writes as a replica
  limits.ignores_max_memory = true;  // else a replica evicts keys that its primary keeps

  // The primary must keep all that is written while a follower is filled. Powers of two keep a
  // changing rate from causing many orders.
  const bool fills = leads && count(cluster::FollowerStage::kJoining) > 0;
  const uint64_t rate = std::bit_ceil(fills ? std::min(trail.bytes_per_second(), kMostBacklog) : 0);
  uint64_t backlog = std::clamp(rate * 8, kLeastBacklog, kMostBacklog);
  if (seen.max_memory != 0) backlog = std::min(backlog, seen.max_memory / 16);  // it evicts keys
  limits.backlog_bytes = std::max(limits.backlog_bytes, backlog);
  if (fills) {
    const uint64_t buffer = std::clamp(rate * 64, kLeastBacklog, kMostReplicaBuffer);
    if (limits.hard_bytes != 0) limits.hard_bytes = std::max(limits.hard_bytes, buffer);
    if (limits.soft_bytes != 0) limits.soft_bytes = std::max(limits.soft_bytes, buffer);
  }
  return limits;
}

void strike_off(Desk& desk, const cluster::Enlisted& one) {
  cluster::Shard next = desk.shard();
  std::erase(next.enlisted, one);
  desk.propose(std::move(next));
}

/// Returns the backend that has the address of the removed server now, or nullptr.
const cluster::Backend* successor_at_address(const Desk& desk, const cluster::Enlisted& one) {
  for (const auto& [serial, other] : desk.map().backends) {
    if (other.state != cluster::BackendState::kRemoved && other.rules.address == one.address)
      return &other;
  }
  return nullptr;
}

void pass_on_address(Desk& desk, const cluster::Enlisted& one, const cluster::Backend& other) {
  if (!one.removed_shard.empty() || cluster::shard_of(desk.map(), other) != &desk.shard() ||
      desk.shard().find_enlisted(other.serial)) {
    return strike_off(desk, one);
  }
  cluster::Shard next = desk.shard();
  std::ranges::find(next.enlisted, one)->server.backend = other.serial;
  desk.propose(std::move(next));
}

void release_server(Desk& desk, const cluster::Enlisted& one) {
  const cluster::BackendSerial backend = one.server.backend;
  const bool is_removed = desk.state_of(backend) == cluster::BackendState::kRemoved;
  const cluster::Backend* successor = is_removed ? successor_at_address(desk, one) : nullptr;
  // Any other pool would never give the server its own settings back.
  if (successor != nullptr &&
      cluster::has_followers(desk.map().pools.at(successor->pool).rules.consistency)) {
    return pass_on_address(desk, one, *successor);
  }
  const Sighting* seen = desk.seen(backend);
  // A server that has refused a write, as with a full disk, may still accept its settings.
  const Watch& watch = desk.watch(backend);
  const bool refuses = !watch.refusal.empty() && watch.refused_deed != Deed{WriteView{}}.index();
  if (seen == nullptr || seen->is_foreign || !seen->complaint.empty() || refuses) {
    const bool is_hopeless = seen != nullptr || watch.silent_from <= desk.now() - kGiveUpRelease;
    if (is_removed && is_hopeless) strike_off(desk, one);
    return;
  }
  if (seen->is_loading || cluster::has_unread_writes(desk.pool(), {backend, seen->run_id})) return;
  const bool has_restarted = seen->run_id != one.server.run_id;
  const bool is_untouched =
      !seen->settings.is_ours && seen->settings.limits.sync_delay_s != 0 && !refuses_writes(*seen);
  if (is_removed && has_restarted && is_untouched) return strike_off(desk, one);
  // A restart has ended all connections, and proxies refuse a process that their map does not name.
  const bool needs_checkpoint = !has_restarted && successor == nullptr && !one.released.is_set &&
                                backend != desk.shard().primary.backend;
  if (needs_checkpoint && !refuses_writes(*seen)) {
    return set_limits(desk, backend, *seen, without_writes(seen->settings.limits));
  }
  if (successor == nullptr && desk.now() - desk.reign_seen_at() < kBeforeRelease) return;
  if (seen->settings.is_ours) {
    if (desk.clear(backend)) desk.order(backend, Release{});
    return;
  }
  if (needs_checkpoint) {
    if (one.fence != 0 || (!seen->is_replica && !seen->writes)) return;
    cluster::Shard next = desk.shard();
    next.find_enlisted(backend)->released = {true, seen->writes.value_or(0), seen->offset};
    return desk.propose(std::move(next));
  }
  if (one.own != seen->settings.limits && !mutated(cluster::ShardMutation::kKeepLimits)) {
    return set_limits(desk, backend, *seen, one.own);
  }
  // A drained server stays on the list, because it may have to be spared.
  const bool copies = cluster::has_followers(desk.pool().rules.consistency);
  if (is_removed || (!copies && !is_spared(desk.shard(), backend, *seen))) strike_off(desk, one);
}

void keep_server(Desk& desk, const Trail& trail, const cluster::Enlisted& one) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial backend = one.server.backend;
  const Sighting* seen = desk.seen(backend);
  if (seen != nullptr && seen->is_handing_over) {
    const bool is_stuck = desk.now() - desk.watch(backend).handing_from >= kLongestHandOver;
    if (is_stuck && !mutated(cluster::ShardMutation::kNeverAbortHandOver)) {
      desk.order(backend, AbortHandOver{});
    }
    return;
  }
  const bool leads = backend == shard.primary.backend;
  const cluster::Follower* follower = shard.find_follower(backend);
  const cluster::BackendState state = desk.state_of(backend);
  const bool is_leaving =
      state == cluster::BackendState::kRemoved || state == cluster::BackendState::kDraining;
  const bool has_left = cluster::has_followers(desk.pool().rules.consistency)
                            ? is_leaving && !leads && follower == nullptr
                            : shard.followers.empty();
  // A server that follows the primary must not reconnect to it by itself: the primary may have come
  // back empty, with a file into which CONFIG REWRITE has put the password.
  const bool connects = follower != nullptr &&
                        follower->stage == cluster::FollowerStage::kJoining && seen != nullptr &&
                        !seen->is_linked;
  const bool is_usable = seen != nullptr && seen->complaint.empty() && !seen->is_loading;
  if (is_usable && seen->is_replica && !seen->settings.is_locked && !connects &&
      (follower != nullptr || seen->settings.is_ours) &&
      !mutated(cluster::ShardMutation::kKeepPassword)) {
    desk.order(backend, Lock{});
  } else if (has_left) {
    release_server(desk, one);
  } else if (is_usable) {
    set_limits(desk, backend, *seen, limits_in_service(desk, trail, one, *seen));
  }
}

}  // namespace

void enlist(const Desk& desk, cluster::Shard& next, cluster::BackendSerial backend,
            const Sighting& seen) {
  if (cluster::Enlisted* one = next.find_enlisted(backend)) {
    if (one->server.run_id != seen.run_id) {
      one->fence = 0;
      one->apply_errors = 0;
    }
    if (!seen.is_replica) one->apply_errors = seen.apply_errors;
    one->server.run_id = seen.run_id;
    one->spared_above = cluster::Enlisted::kNotSpared;
    one->spared_after = cluster::Enlisted::kHasAllOfView;
    one->released = {};
    return;
  }
  if (!seen.complaint.empty()) return;
  if (next.enlisted.size() == cluster::kMaxEnlisted) {
    next.enlisted.erase(std::ranges::find_if(next.enlisted, [&](const cluster::Enlisted& one) {
      return desk.state_of(one.server.backend) == cluster::BackendState::kRemoved;
    }));
  }
  cluster::ServerLimits own = seen.settings.limits;
  if (own.min_replicas == kNoWriteReplicas) own.min_replicas = 0;
  next.enlisted.push_back({.server = {backend, seen.run_id},
                           .address = desk.map().backends.at(backend).rules.address,
                           .own = own,
                           .apply_errors = seen.is_replica ? 0 : seen.apply_errors,
                           .is_persistent = seen.is_persistent()});
}

bool refuses_writes(const Sighting& seen) {
  const cluster::ServerLimits& limits = seen.settings.limits;
  return limits.min_replicas == kNoWriteReplicas && limits.max_lag_s != 0;
}

void keep_view(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial backend = shard.primary.backend;
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || primary->hides_view || shard.heir != cluster::BackendSerial{}) return;
  const bool copies = cluster::has_followers(desk.pool().rules.consistency);
  if (copies && shard.find_enlisted(backend) == nullptr && primary->complaint.empty()) {
    cluster::Shard next = shard;
    enlist(desk, next, backend, *primary);
    return desk.propose(std::move(next));
  }
  const cluster::DataMark mark = desk.mark(shard.view, shard.fence);
  if (primary->mark == mark || (primary->view == 0 && !copies)) return;
  // After `member recover` the old view tells whether a follower has taken the lead (Leading).
  const bool is_early = desk.now() - desk.reign_seen_at() < kFirstLookAtFollowers;
  for (const cluster::Follower& follower : shard.followers) {
    const Watch& watch = desk.watch(follower.server.backend);
    if (is_early && !watch.seen && !watch.miss) return;
  }
  if (desk.clear(backend)) desk.order(backend, WriteView{mark});
}

void keep_servers(Desk& desk, const Trail& trail) {
  for (const cluster::Enlisted& one : desk.shard().enlisted) keep_server(desk, trail, one);
}

}  // namespace quorate::failover
