#include "consensus/cluster/succession/retinue.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/succession/mutation.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kLongestEcho{500};
/// A leader that was itself stopped has missed the answers of both servers.
constexpr size_t kAnswersOfPrimary = 3;
constexpr std::chrono::milliseconds kWhileAwaited{5};

bool has_fallen_away(const Desk& desk, const Trail& trail, const Follower& follower) {
  const Watch& watch = desk.watch(follower.server.backend);
  if (desk.state_of(follower.server.backend) != BackendState::kUp) return true;
  if (watch.miss == Miss::kRefused) return true;
  if (watch.silent_from <= desk.now() - kLongestEcho &&
      trail.answers_after(watch.silent_from) >= kAnswersOfPrimary) {
    return true;
  }
  if (!watch.seen) return false;
  const Sighting& seen = *watch.seen;
  const Sighting* primary = desk.sound_primary();
  return seen.run_id != follower.server.run_id || seen.is_loading || !seen.is_linked ||
         (primary != nullptr && seen.history != primary->history) ||
         trail.lag_of(seen.offset, watch.asked_at).time >= kLongestEcho;
}

void drop_follower(Desk& desk, BackendSerial backend) {
  Shard next = desk.shard();
  std::erase_if(next.followers, [&](const Follower& one) { return one.server.backend == backend; });
  // The new view marks the primary's data as newer than the follower's.
  const Sighting* seen = desk.seen(backend);
  next.view = std::max(next.view, seen == nullptr ? 0 : seen->view) + 1;
  desk.propose(std::move(next));
}

/// A proxy that knows this view waits for the follower. Any other proxy is stopped by the view in
/// the primary's data. The follower has all that was written before that view.
void let_count(Desk& desk, const Follower& follower) {
  const BackendSerial backend = follower.server.backend;
  const Sighting* primary = desk.sound_primary();
  const Sighting* seen = desk.seen(backend);
  if (primary == nullptr || seen == nullptr) return;
  if (seen->view != desk.shard().view && !mutated(ShardMutation::kCountWithoutView)) {
    if (primary->view == desk.shard().view) desk.hurry(backend, kWhileAwaited);
    return;
  }
  if (!seen->settings.is_locked && !mutated(ShardMutation::kKeepPassword)) return;
  Shard next = desk.shard();
  std::ranges::find(next.followers, follower)->stage = FollowerStage::kCounts;
  next.history = primary->history;
  desk.propose(std::move(next));
}

}  // namespace

void Retinue::step(Desk& desk, const Trail& trail) {
  const Shard& shard = desk.shard();
  if (!has_followers(desk.pool().rules.consistency)) {
    if (!shard.followers.empty()) drop_follower(desk, shard.followers.front().server.backend);
    return;
  }
  std::erase_if(doubts_, [&](const auto& doubt) { return !shard.find_follower(doubt.first); });
  for (const Follower& follower : shard.followers) {
    const BackendSerial backend = follower.server.backend;
    if (follower.stage == FollowerStage::kJoining || !has_fallen_away(desk, trail, follower)) {
      doubts_.erase(backend);
      if (follower.stage == FollowerStage::kAwaited) let_count(desk, follower);
      continue;
    }
    const Moment doubt = doubts_.try_emplace(backend, desk.moment()).first->second;
    if (desk.sound_primary(doubt) != nullptr || mutated(ShardMutation::kDropWithoutPrimary)) {
      drop_follower(desk, backend);
    } else if (desk.watch(shard.primary.backend).asked < doubt) {
      desk.hurry(shard.primary.backend);
    }
  }
}

}  // namespace quorate::cluster
