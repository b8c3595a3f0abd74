#include "consensus/failover/shard_controller.h"

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/failover/admission.h"
#include "consensus/failover/managed_servers.h"
#include "consensus/failover/mark_judgment.h"
#include "consensus/failover/recovery.h"

namespace quorate::failover {
namespace {

/// A server stays in use although it refuses what a copy needs, or has got a Sentinel. `is_used`
/// keeps that from being told twice.
std::string warning_of(const ServerState& seen, bool is_used) {
  const Capabilities& tried = seen.capabilities;
  if (!is_used) return tried.warning;
  return refusal_for_role(seen).value_or(tried.refusal.empty() ? tried.warning : tried.refusal);
}

}  // namespace

void ShardController::step(const cluster::ClusterMap& map, size_t servers_in_cluster,
                           base::Instant now, Failover::Output& output) {
  if (std::exchange(stepped_, map.index) != map.index || now >= due_) {
    const cluster::Pool& pool = map.pools.at(pool_);
    const cluster::Shard& shard = *pool.find_shard(name_);
    servers_.open(map, pool, shard, now, output);
    if (servers_.notice_primary_term()) primary_term_ = {};
    primary_ = shard.primary.backend;
    stepped_at_ = now;
    for (const cluster::BackendSerial backend : servers_.backends()) {
      if (const uint32_t generation = newer_generation_at(servers_, backend))
        taken_ = {backend, generation};
    }
    if (taken_.generation == 0 && !map.is_superseded() && servers_.may_decide())
      has_shard_replicas(pool.spec.consistency) ? decide() : give_servers_back();
    due_ = servers_.close(servers_in_cluster);
  }
  output.wake = std::min(output.wake, due_);
}

void ShardController::decide() {
  if (propose_mark_key(servers_) || note_fitness(servers_) || reinstate_eligible(servers_)) return;
  if (recover_shard(servers_)) return keep_servers(servers_, primary_term_.offsets);
  const bool is_switchover = servers_.shard().failover_target != cluster::BackendSerial{};
  if (is_switchover) primary_term_.switchover.step(servers_);
  if (is_switchover || primary_term_.promotion.step(servers_))
    return keep_servers(servers_, primary_term_.offsets);
  primary_term_.in_sync_replicas.step(servers_, primary_term_.offsets);
  primary_term_.mark_keeper.step(servers_);
  fence_older_generation(servers_);
  keep_servers(servers_, primary_term_.offsets);
  primary_term_.fencing.step(servers_);
  primary_term_.switchover.consider(servers_);
  primary_term_.replica_sync.step(servers_);
}

void ShardController::give_servers_back() {
  primary_term_ = {.fencing = std::move(primary_term_.fencing)};
  const cluster::Shard& shard = servers_.shard();
  cluster::Shard next = shard;
  // Release 0.3.0 has made a pool `none` at any moment, so its map may still have roles.
  if (!shard.replicas.empty()) ++next.view;
  next.replicas.clear();
  next.failover_target = {};
  next.is_fencing = false;
  // Clients use whatever process the primary has. If the pool gets replicas again, the map must not
  // name an earlier one: that would be a failover, to the old data of a released server.
  const ServerState* primary = servers_.seen(primary_);
  if (shard.has_pending_rollback() || (primary != nullptr && !shard.primary.run_id.empty() &&
                                       primary->run_id != shard.primary.run_id)) {
    next.primary.run_id.clear();
    next.since = ++next.view;
  }
  if (next != shard) return servers_.propose(std::move(next));
  release_servers(servers_);
  primary_term_.fencing.step(servers_);
}

void ShardController::on_poll_reply(LogicalTime request, ServerState server_state,
                                    base::Instant now) {
  if (wake().on_poll_reply(request, std::move(server_state), now) != primary_) return;
  if (const ServerState* primary = servers_.sound_primary()) {
    primary_term_.offsets.note(primary->offset, now);
    primary_term_.offsets.note_acks(primary->acks, now);
  }
}

ServerReport ShardController::report_of(const cluster::ClusterMap& map,
                                        cluster::BackendSerial backend) const {
  if (!std::ranges::contains(servers_.backends(), backend)) return {};
  ServerReport report = primary_term_.replica_sync.report_of(backend);
  const PollStatus& poll_status = servers_.poll_status(backend);
  if (auto words = primary_term_.promotion.join_refusal_of(backend)) {
    report.join_refusal = std::move(*words);
  } else if (backend == primary_) {
    report.join_refusal = primary_term_.switchover.join_refusal().value_or("");
  }
  if (report.join_refusal.empty() && !poll_status.refusal.empty()) {
    report.join_refusal = "refuses a command of the cluster's leader: " + poll_status.refusal;
  }
  const auto named = map.backends.find(backend);
  const cluster::Shard* shard =
      named != map.backends.end() ? cluster::shard_of(map, named->second) : nullptr;
  const cluster::ManagedServer* known = shard != nullptr ? shard->find_managed(backend) : nullptr;
  if (report.join_refusal.empty() && known != nullptr && known->has_diverged &&
      shard->find_replica(backend) == nullptr) {
    report.join_refusal = base::text_of(base::ErrorKind::kSkippedCommands,
                                        {"that it could not run (its log names them), so it is not "
                                         "in sync until it has had a full resync"});
  }
  if (poll_status.seen) report.warning = warning_of(*poll_status.seen, report.join_refusal.empty());
  if (poll_status.seen && shard != nullptr) {
    ServerState seen = *poll_status.seen;  // no step may have judged this answer yet
    judge_mark(map, map.pools.at(pool_), *shard, backend, servers_.claim_of_primary(*shard), seen);
    if (seen.is_foreign) {
      report.foreign =
          seen.mark.origin ? seen.mark : cluster::DataMark{.origin = origin_of(map, named->second)};
      report.join_refusal = refusal_for_mark(map, named->second, seen);
    }
  }
  if (backend == taken_.backend) report.newer_generation = taken_.generation;
  report.is_mark_changed =
      backend == primary_ && primary_term_.mark_keeper.is_mark_changed(stepped_at_);
  if (backend != primary_ && poll_status.seen && poll_status.seen->is_linked) {
    report.lag = primary_term_.offsets.lag_of(poll_status.seen->offset, poll_status.asked_at);
  }
  return report;
}

}  // namespace quorate::failover
