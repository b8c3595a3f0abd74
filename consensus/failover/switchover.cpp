#include "consensus/failover/switchover.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/failover/admission.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/promotion.h"

namespace quorate::failover {
namespace {

/// The time in which the failover target must reach the primary's offset. A replica that is not
/// prompted tells its offset once a second.
constexpr uint32_t kCatchUpMs = 1'500;
/// The time in which workers learn of the failover target, and the replies that wait for an ack
/// leave.
constexpr std::chrono::milliseconds kBeforeSwitchover{100};
constexpr std::chrono::seconds kLongestAttempt{4};
constexpr std::chrono::milliseconds kDuringSwitchover{2};

bool can_take_over(const ShardServers& servers, const cluster::ShardReplica& replica,
                   const ServerState& seen) {
  return replica.stage == cluster::ReplicaStage::kInSync && seen.is_linked &&
         servers.state_of(replica.server.backend) == cluster::BackendState::kUp &&
         can_become_primary(servers, replica, seen) && !refusal_for_promotion(seen);
}

/// Workers hold keyspace events in such a pause. The marker of FAILOVER would overtake them.
bool is_paused(const cluster::Pool& pool) {
  return pool.migration && pool.migration->state == cluster::MigrationState::kPaused;
}

}  // namespace

void Switchover::consider(ShardServers& servers) {
  attempt_ = {};
  const cluster::Shard& shard = servers.shard();
  if (servers.state_of(shard.primary.backend) != cluster::BackendState::kDraining) {
    *this = {};
    return;
  }
  const ServerState* primary = servers.sound_primary();
  if (primary == nullptr || primary->view != shard.view || servers.now() < next_attempt_) return;
  if (!primary->rewrites) return servers.hurry(shard.primary.backend);
  cluster::Shard next = shard;
  note_rewrites(next, shard.primary.backend, *primary);
  for (const cluster::ShardReplica& replica : shard.replicas) {
    const ServerState* seen = servers.seen(replica.server.backend);
    if (seen == nullptr || !can_take_over(servers, replica, *seen)) continue;
    // No write is lost here, so the others' ability to replicate from the new primary comes before
    // offsets.
    const auto rank = [](const ServerState& one) {
      return std::tuple(one.settings.priority, one.software.release, ~one.offset);
    };
    if (next.failover_target == cluster::BackendSerial{} ||
        rank(*seen) <= rank(*servers.seen(next.failover_target))) {
      next.failover_target = replica.server.backend;
    }
  }
  if (next.failover_target != cluster::BackendSerial{}) servers.propose(std::move(next));
}

void Switchover::step(ShardServers& servers) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial old = shard.primary.backend;
  if (attempt_.failover_target != shard.failover_target)
    attempt_ = {shard.failover_target, servers.now(), servers.draw_password()};
  const cluster::ShardReplica& replica = *shard.find_replica(shard.failover_target);
  const ServerState* primary = servers.seen(old, attempt_.failover_to_sent);
  const ServerState* failover_target = servers.seen(shard.failover_target);

  // Until the target has accepted it, FAILOVER can fail. The primary then runs the held writes.
  const bool has_stepped_down = primary != nullptr && primary->run_id == shard.primary.run_id &&
                                primary->is_replica && !primary->is_switching_over;
  const bool is_late = servers.now() - attempt_.began_at >= kLongestAttempt;
  if (has_stepped_down && failover_target != nullptr && !failover_target->is_replica &&
      can_become_primary(servers, replica, *failover_target) && !is_late) {
    return promote(servers, shard.failover_target, *failover_target);
  }
  const bool has_restarted = primary != nullptr && primary->run_id != shard.primary.run_id;
  if (has_restarted || servers.state_of(old) == cluster::BackendState::kEjected)
    return fail(servers, "it failed");
  if (servers.poll_status(shard.failover_target).miss == Miss::kRefused)
    return fail(servers, "the replica failed");
  if (is_late) return fail(servers, "the replica did not take over in time");

  if (servers.is_done(old, attempt_.failover_to_sent) ||
      (primary != nullptr && !servers.sound_primary())) {
    if (servers.sound_primary(attempt_.failover_to_sent))
      return fail(servers, "the replica did not catch up");
    servers.prompt(shard.failover_target);
    servers.hurry(shard.failover_target, kDuringSwitchover);
    servers.hurry(old, kDuringSwitchover);
  } else if (primary != nullptr && failover_target != nullptr) {
    send_commands(servers, *primary, *failover_target);
  }
}

void Switchover::send_commands(ShardServers& servers, const ServerState& primary,
                               const ServerState& failover_target) {
  const cluster::Shard& shard = servers.shard();
  const cluster::BackendSerial old = shard.primary.backend;
  if (!can_take_over(servers, *shard.find_replica(shard.failover_target), failover_target) ||
      primary.has_sentinel) {
    return fail(servers, "the replica cannot be promoted");
  }
  // The servers are about to leave the stream that the map knows. Only the mark then orders files.
  if (primary.view == 0) return fail(servers, "its mark was missing");
  for (const cluster::BackendSerial backend : {old, shard.failover_target}) {
    const PollStatus& poll_status = servers.poll_status(backend);
    if (!poll_status.refusal.empty() && poll_status.refused_at >= attempt_.began_at) {
      return fail(servers, poll_status.refusal);
    }
  }
  if (!servers.is_done(shard.failover_target, attempt_.password_sent)) {
    attempt_.password_sent =
        servers.command(shard.failover_target, SetReplicaPassword{attempt_.password});
  } else if (servers.now() - attempt_.began_at < kBeforeSwitchover || is_paused(servers.pool())) {
    servers.hurry(old, kBeforeSwitchover / 10);
  } else if (servers.clear(old)) {
    attempt_.failover_to_sent =
        servers.command(old, FailoverTo{shard.failover_target, attempt_.password, kCatchUpMs});
  }
}

void Switchover::fail(ShardServers& servers, const std::string& why) {
  if (servers.now() >= next_attempt_) {
    next_attempt_ = servers.now() + std::chrono::seconds(1 << std::min(failures_++, 6U));
  }
  join_refusal_ = "could not switch over: " + why;
  cluster::Shard next = servers.shard();
  next.failover_target = {};
  servers.propose(std::move(next));
}

}  // namespace quorate::failover
