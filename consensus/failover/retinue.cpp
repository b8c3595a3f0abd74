#include "consensus/failover/retinue.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/admission.h"

namespace quorate::failover {
namespace {

constexpr std::chrono::milliseconds kLongestEcho{500};
/// A leader that was itself stopped has missed the answers of both servers.
constexpr size_t kAnswersOfPrimary = 3;
constexpr std::chrono::milliseconds kWhileAwaited{5};

/// The time for another voter to take the leadership over, if this leader alone misses a replica.
constexpr std::chrono::seconds kLeaderTransferTime{3};

/// Returns true if only the link between the leader and the replica seems to be broken. A firewall
/// can refuse a connection, too; but a replica that has died is also missing at its primary.
bool is_missed_only_here(const Desk& desk, const Trail& trail, cluster::BackendSerial backend) {
  const base::Instant silent_from = desk.watch(backend).silent_from;
  // If no voter reaches both servers, then none acknowledges a write before the drop.
  const bool can_wait = desk.answer_same_voter(backend, desk.shard().primary.backend) ||
                        silent_from > desk.now() - kLeaderTransferTime;
  return desk.answers_others(backend) && can_wait && desk.sound_primary() != nullptr &&
         trail.has_kept_replicas(desk.shard().followers.size(), silent_from - kLongestEcho);
}

bool has_fallen_away(const Desk& desk, const Trail& trail, const cluster::Follower& follower) {
  const Watch& watch = desk.watch(follower.server.backend);
  if (desk.state_of(follower.server.backend) != cluster::BackendState::kUp) return true;
  if (watch.miss == Miss::kRefused ||
      (watch.silent_from <= desk.now() - kLongestEcho &&
       trail.answers_after(watch.silent_from) >= kAnswersOfPrimary)) {
    return !is_missed_only_here(desk, trail, follower.server.backend);
  }
  if (!watch.seen) return false;
  const Sighting& seen = *watch.seen;
  const Sighting* primary = desk.sound_primary();
  const bool is_unable = primary != nullptr && (seen.history != primary->history ||
                                                !objection_to_software(*primary, seen).empty());
  return seen.run_id != follower.server.run_id || seen.is_loading || !seen.is_linked || is_unable ||
         trail.lag_of(seen.offset, watch.asked_at).time >= kLongestEcho;
}

cluster::Shard without_follower(const Desk& desk, cluster::BackendSerial backend) {
  cluster::Shard next = desk.shard();
  if (next.heir == backend) next.heir = {};
  std::erase_if(next.followers,
                [&](const cluster::Follower& one) { return one.server.backend == backend; });
  // The new view marks the primary's data as newer than the follower's.
  const Sighting* seen = desk.seen(backend);
  next.view = std::max(next.view, seen == nullptr ? 0 : seen->view) + 1;
  return next;
}

/// A proxy that knows this view waits for the follower. Any other proxy is stopped by the view in
/// the primary's data. The follower has all that was written before that view.
void let_count(Desk& desk, const cluster::Follower& follower) {
  const cluster::BackendSerial backend = follower.server.backend;
  const Sighting* primary = desk.sound_primary();
  const Sighting* seen = desk.seen(backend);
  if (primary == nullptr || seen == nullptr) return;
  if (seen->view != desk.shard().view && !mutated(cluster::ShardMutation::kCountWithoutView)) {
    if (primary->view == desk.shard().view) desk.hurry(backend, kWhileAwaited);
    return;
  }
  if (!seen->settings.is_locked && !mutated(cluster::ShardMutation::kKeepPassword)) return;
  cluster::Shard next = desk.shard();
  std::ranges::find(next.followers, follower)->stage = cluster::FollowerStage::kCounts;
  next.history = primary->history;
  desk.propose(std::move(next));
}

}  // namespace

void drop_follower(Desk& desk, cluster::BackendSerial backend) {
  desk.propose(without_follower(desk, backend));
}

bool note_fitness(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  for (const cluster::Enlisted& one : shard.enlisted) {
    const cluster::BackendSerial backend = one.server.backend;
    const Sighting* seen = desk.seen(backend);
    if (seen == nullptr || seen->is_foreign) continue;
    if (seen->complaint.empty() && seen->is_persistent() != one.is_persistent) {
      cluster::Shard next = shard;
      next.find_enlisted(backend)->is_persistent = seen->is_persistent();
      desk.propose(std::move(next));
      return true;
    }
    if (backend == shard.primary.backend) continue;
    const cluster::Follower* follower = shard.find_follower(backend);
    const bool has_errors = has_apply_errors(&one, *seen) && has_data_of_shard(one, *seen);
    const bool is_promotable = seen->settings.priority != 0;
    const bool is_reset =
        seen->run_id == one.server.run_id && seen->apply_errors < one.apply_errors;
    const bool has_new_priority =
        follower != nullptr && seen->complaint.empty() && follower->is_promotable != is_promotable;
    if (has_errors && (!one.has_diverged || follower != nullptr)) {
      cluster::Shard next = follower != nullptr ? without_follower(desk, backend) : shard;
      next.find_enlisted(backend)->has_diverged = true;
      desk.propose(std::move(next));
      return true;
    }
    if (!is_reset && !has_new_priority) continue;
    cluster::Shard next = shard;
    if (is_reset) next.find_enlisted(backend)->apply_errors = 0;
    if (has_new_priority)
      std::ranges::find(next.followers, *follower)->is_promotable = is_promotable;
    desk.propose(std::move(next));
    return true;
  }
  return false;
}

void Retinue::step(Desk& desk, const Trail& trail) {
  const cluster::Shard& shard = desk.shard();
  if (!cluster::has_followers(desk.pool().rules.consistency)) {
    if (!shard.followers.empty()) drop_follower(desk, shard.followers.front().server.backend);
    return;
  }
  std::erase_if(doubts_, [&](const auto& doubt) { return !shard.find_follower(doubt.first); });
  for (const cluster::Follower& follower : shard.followers) {
    const cluster::BackendSerial backend = follower.server.backend;
    if (follower.stage == cluster::FollowerStage::kJoining ||
        !has_fallen_away(desk, trail, follower)) {
      doubts_.erase(backend);
      if (follower.stage == cluster::FollowerStage::kAwaited) let_count(desk, follower);
      continue;
    }
    const Moment doubt = doubts_.try_emplace(backend, desk.moment()).first->second;
    if (desk.sound_primary(doubt) != nullptr ||
        mutated(cluster::ShardMutation::kDropWithoutPrimary)) {
      drop_follower(desk, backend);
    } else if (desk.watch(shard.primary.backend).asked < doubt) {
      desk.hurry(shard.primary.backend);
    }
  }
}

}  // namespace quorate::failover
