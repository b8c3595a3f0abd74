#include "consensus/cluster/succession/upkeep.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "consensus/cluster/succession/admission.h"
#include "consensus/cluster/succession/mutation.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kLeastBacklog = uint64_t{64} << 20;
constexpr uint64_t kMostBacklog = uint64_t{1} << 30;
constexpr uint64_t kMostReplicaBuffer = uint64_t{2} << 30;
/// min-replicas-max-lag under bounded_loss.
constexpr uint32_t kBoundedLagSeconds = 3;
/// min-replicas-to-write of a former primary whose lost writes were read back.
constexpr uint32_t kNoWriteReplicas = 99;

/// A former primary stays read-only this long, for proxies that have not heard of the new one.
constexpr std::chrono::seconds kBeforeRelease{2};
/// A removed server that does not answer for this long keeps the group's settings.
constexpr std::chrono::seconds kGiveUpRelease{60};
/// FAILOVER has a timeout only for its first half, and holds all writes back during both.
constexpr std::chrono::seconds kLongestHandOver{3};
constexpr std::chrono::milliseconds kFirstLookAtFollowers{300};

/// Returns `seen`, with the operator's rule for writes in place of one that the group has set.
ServerLimits without_write_bound(ServerLimits seen, const ServerLimits& own) {
  const bool is_bounded = seen.max_lag_s == kBoundedLagSeconds &&
                          seen.min_replicas == std::max<uint32_t>(own.min_replicas, 1);
  if (is_bounded || seen.min_replicas == kNoWriteReplicas) {
    seen.min_replicas = own.min_replicas;
    seen.max_lag_s = own.max_lag_s;
  }
  return seen;
}

ServerLimits limits_in_service(const Desk& desk, const Trail& trail, const Enlisted& one,
                               const Settings& seen) {
  const auto has = [&](FollowerStage stage) {
    return std::ranges::count(desk.shard().followers, stage, &Follower::stage) > 0;
  };
  const bool leads = one.server.backend == desk.shard().primary.backend;
  ServerLimits limits = without_write_bound(seen.limits, one.own);
  const PoolRules& rules = desk.pool().rules;
  if (leads && rules.bounded_loss && has(FollowerStage::kCounts)) {
    limits.min_replicas = std::max<uint32_t>(one.own.min_replicas, 1);
    limits.max_lag_s = kBoundedLagSeconds;
  }
  limits.serves_stale = true;  // else a follower whose primary is dead hides its view
  limits.sync_delay_s = 0;

  // The primary must keep all that is written while a follower is filled. Powers of two keep a
  // changing rate from causing many orders.
  const bool fills = leads && has(FollowerStage::kJoining);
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

void strike_off(Desk& desk, const Enlisted& one) {
  Shard next = desk.shard();
  std::erase(next.enlisted, one);
  desk.propose(std::move(next));
}

/// Returns true if another backend has the address of the removed server now, and deals with that.
bool pass_on_address(Desk& desk, const Enlisted& one) {
  for (const auto& [serial, other] : desk.map().backends) {
    if (other.state == BackendState::kRemoved || other.rules.address != one.address) continue;
    if (one.server.run_id.empty() || shard_of(desk.map(), other) != &desk.shard() ||
        desk.shard().find_enlisted(serial)) {
      strike_off(desk, one);
      return true;
    }
    Shard next = desk.shard();
    std::ranges::find(next.enlisted, one)->server.backend = serial;
    desk.propose(std::move(next));
    return true;
  }
  return false;
}

void release_server(Desk& desk, const Enlisted& one) {
  const BackendSerial backend = one.server.backend;
  const bool is_removed = desk.state_of(backend) == BackendState::kRemoved;
  if (is_removed && pass_on_address(desk, one)) return;
  const Sighting* seen = desk.seen(backend);
  if (seen == nullptr || !seen->complaint.empty() || !desk.watch(backend).refusal.empty()) {
    const bool is_hopeless =
        seen != nullptr || desk.watch(backend).silent_from <= desk.now() - kGiveUpRelease;
    if (is_removed && is_hopeless) strike_off(desk, one);
    return;
  }
  if (seen->is_loading || desk.now() - desk.reign_seen_at() < kBeforeRelease) return;
  if (has_unread_writes(desk.pool(), {backend, seen->run_id})) return;
  const bool has_restarted = !one.server.run_id.empty() && seen->run_id != one.server.run_id;
  const bool is_untouched = !seen->settings.is_ours && seen->settings.limits.sync_delay_s != 0;
  if (is_removed && has_restarted && is_untouched) return strike_off(desk, one);
  if (seen->settings.is_ours) {
    if (desk.clear(backend)) desk.order(backend, Release{});
    return;
  }
  const ServerLimits rule = without_write_bound(seen->settings.limits, one.own);
  ServerLimits limits = one.own;
  limits.min_replicas = rule.min_replicas;
  limits.max_lag_s = rule.max_lag_s;
  if (limits != seen->settings.limits && !mutated(ShardMutation::kKeepLimits)) {
    desk.order(backend, SetLimits{limits});
    return;
  }
  // A drained server stays on the list, because it may have to be spared.
  const bool copies = has_followers(desk.pool().rules.consistency);
  if (is_removed || (!copies && !is_spared(one, *seen))) strike_off(desk, one);
}

void keep_server(Desk& desk, const Trail& trail, const Enlisted& one) {
  const Shard& shard = desk.shard();
  const BackendSerial backend = one.server.backend;
  const Sighting* seen = desk.seen(backend);
  if (seen != nullptr && seen->is_handing_over) {
    const bool is_stuck = desk.now() - desk.watch(backend).handing_from >= kLongestHandOver;
    if (is_stuck && !mutated(ShardMutation::kNeverAbortHandOver)) {
      desk.order(backend, AbortHandOver{});
    }
    return;
  }
  const bool leads = backend == shard.primary.backend;
  const Follower* follower = shard.find_follower(backend);
  const BackendState state = desk.state_of(backend);
  const bool is_leaving = state == BackendState::kRemoved || state == BackendState::kDraining;
  const bool has_left = has_followers(desk.pool().rules.consistency)
                            ? is_leaving && !leads && follower == nullptr
                            : shard.followers.empty();
  // A server that follows the primary must not reconnect to it by itself: the primary may have come
  // back empty, with a file into which CONFIG REWRITE has put the password.
  const bool connects = follower != nullptr && follower->stage == FollowerStage::kJoining &&
                        seen != nullptr && !seen->is_linked;
  const bool is_usable = seen != nullptr && seen->complaint.empty() && !seen->is_loading;
  if (is_usable && seen->is_replica && !seen->settings.is_locked && !connects &&
      (follower != nullptr || seen->settings.is_ours) && !mutated(ShardMutation::kKeepPassword)) {
    desk.order(backend, Lock{});
  } else if (has_left) {
    release_server(desk, one);
  } else if (is_usable) {
    const ServerLimits limits = limits_in_service(desk, trail, one, seen->settings);
    if (limits != seen->settings.limits) desk.order(backend, SetLimits{limits});
  }
}

}  // namespace

void enlist(const Desk& desk, Shard& next, BackendSerial backend, const Sighting& seen) {
  std::erase_if(next.veterans, [&](BackendSerial one) {
    return one == backend || std::ranges::count(desk.servers(), one) == 0;
  });
  next.veterans.push_back(backend);
  for (Enlisted& one : next.enlisted) {
    if (one.server.backend != backend) continue;
    one.server.run_id = seen.run_id;
    one.spared_above = Enlisted::kNotSpared;
    one.spared_after = Enlisted::kHasAllOfView;
    return;
  }
  if (!seen.complaint.empty()) return;
  if (next.enlisted.size() == kMaxEnlisted) {
    next.enlisted.erase(std::ranges::find_if(next.enlisted, [&](const Enlisted& one) {
      return desk.state_of(one.server.backend) == BackendState::kRemoved;
    }));
  }
  ServerLimits own = seen.settings.limits;
  if (own.min_replicas == kNoWriteReplicas) own.min_replicas = 0;
  next.enlisted.push_back(
      {{backend, seen.run_id}, desk.map().backends.at(backend).rules.address, own});
}

void keep_view(Desk& desk) {
  const Shard& shard = desk.shard();
  const BackendSerial backend = shard.primary.backend;
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || primary->hides_view || shard.heir != BackendSerial{}) return;
  const bool copies = has_followers(desk.pool().rules.consistency);
  if (copies && shard.find_enlisted(backend) == nullptr && primary->complaint.empty()) {
    Shard next = shard;
    enlist(desk, next, backend, *primary);
    return desk.propose(std::move(next));
  }
  if (primary->view == shard.view || (primary->view == 0 && !copies)) return;
  // After `member recover` the old view tells whether a follower has taken the lead (Leading).
  const bool is_early = desk.now() - desk.reign_seen_at() < kFirstLookAtFollowers;
  for (const Follower& follower : shard.followers) {
    if (is_early && desk.watch(follower.server.backend).asked == 0) return;
  }
  if (desk.clear(backend)) desk.order(backend, WriteView{shard.view});
}

void keep_servers(Desk& desk, const Trail& trail) {
  for (const Enlisted& one : desk.shard().enlisted) keep_server(desk, trail, one);
}

}  // namespace quorate::cluster
