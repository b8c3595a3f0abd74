#include "consensus/failover/fencing.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/upkeep.h"

namespace quorate::failover {
namespace {

/// The time in which a healthy worker learns of a fence. Safety does not depend on it.
constexpr std::chrono::seconds kTimeToLearn{1};
/// A list of many clients costs the server milliseconds.
constexpr std::chrono::milliseconds kBetweenLists{100};
constexpr std::chrono::milliseconds kWhileReplicating{5};

}  // namespace

void Fencing::step(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  std::erase_if(attempts_, [&](const auto& entry) {
    return !shard.find_enlisted(entry.first) && entry.first != shard.primary.backend;
  });
  if (shard.is_fencing && cluster::has_followers(desk.pool().rules.consistency))
    fence_primary(desk);
  for (const cluster::Enlisted& one : shard.enlisted) {
    if (one.fence != 0) fence_former_primary(desk, one);
  }
}

void Fencing::fence_primary(Desk& desk) {
  const cluster::Shard& shard = desk.shard();
  const cluster::BackendSerial backend = shard.primary.backend;
  const Sighting* primary = desk.sound_primary();
  if (primary == nullptr || primary->view == 0 || primary->mark.fence != shard.fence) return;
  Attempt* attempt = end_connections(desk, backend, *primary, shard.fence);
  if (attempt == nullptr) return;
  // What was acknowledged by the older consistency must reach the replicas, too.
  if (!attempt->offset) {
    if (desk.sound_primary(attempt->ended) == nullptr) return desk.hurry(backend);
    attempt->offset = primary->offset;
  }
  for (const cluster::Follower& follower : shard.followers) {
    if (follower.stage == cluster::FollowerStage::kJoining ||
        mutated(cluster::ShardMutation::kFenceWithoutReplicas)) {
      continue;
    }
    const Sighting* seen = desk.seen(follower.server.backend);
    if (seen == nullptr || seen->history != primary->history || seen->offset < *attempt->offset) {
      return desk.hurry(follower.server.backend, kWhileReplicating);
    }
  }
  cluster::Shard next = shard;
  next.is_fencing = false;
  desk.propose(std::move(next));
}

void Fencing::fence_former_primary(Desk& desk, const cluster::Enlisted& one) {
  const cluster::BackendSerial backend = one.server.backend;
  const Sighting* seen = desk.seen(backend);
  if (seen == nullptr) return;
  if (seen->run_id == one.server.run_id && !seen->is_foreign &&
      !mutated(cluster::ShardMutation::kReleaseWithoutFence)) {
    if (seen->hides_view || seen->is_handing_over) return;
    // Proxies refuse a server without a mark, too. A replica gets the fence from its primary.
    if (seen->view != 0 && seen->mark.fence < one.fence) {
      const bool joins = desk.shard().find_follower(backend) != nullptr;
      if (seen->is_replica || joins || !refuses_writes(*seen)) return;
      cluster::DataMark mark = seen->mark;
      mark.fence = one.fence;
      if (desk.confirm_leadership(backend)) desk.order(backend, WriteView{mark});
      return;
    }
    if (end_connections(desk, backend, *seen, one.fence) == nullptr) return;
  }
  cluster::Shard next = desk.shard();
  next.find_enlisted(backend)->fence = 0;
  desk.propose(std::move(next));
}

Fencing::Attempt* Fencing::end_connections(Desk& desk, cluster::BackendSerial backend,
                                           const Sighting& seen, uint32_t fence) {
  Attempt& attempt = attempts_[backend];
  if (attempt.fence != fence) attempt = {fence, desk.moment(), desk.now()};
  if (attempt.ended != 0) return &attempt;
  const bool is_listed = seen.outdated && desk.seen(backend, attempt.marked) != nullptr;
  if ((is_listed && seen.outdated->empty()) || desk.is_done(backend, attempt.killed) ||
      mutated(cluster::ShardMutation::kFenceWithoutKill)) {
    attempt.ended = desk.moment();
    return &attempt;
  }
  if (is_listed && desk.now() - attempt.marked_at >= kTimeToLearn) {
    if (const Moment order = desk.order(backend, KillClients{*seen.outdated}))
      attempt.killed = order;
  } else if (desk.now() >= attempt.next_list && desk.list_clients(backend, fence)) {
    const bool may_be_refused = !seen.capabilities.warning.empty();
    attempt.next_list = desk.now() + (may_be_refused ? kTimeToLearn : kBetweenLists);
  }
  return nullptr;
}

}  // namespace quorate::failover
