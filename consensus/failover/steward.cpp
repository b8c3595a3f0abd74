#include "consensus/failover/steward.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"
#include "consensus/failover/upkeep.h"

namespace quorate::failover {
namespace {

/// A primary serves although it refuses what a copy needs. `is_used` keeps that from being told
/// twice.
std::string warning_of(const Sighting& seen, bool is_used) {
  const Capabilities& tried = seen.capabilities;
  return is_used && !tried.refusal.empty() ? tried.refusal : tried.warning;
}

}  // namespace

void Steward::step(const cluster::ClusterMap& map, base::Instant now, Succession::Output& output) {
  if (std::exchange(stepped_, map.index) != map.index || now >= due_) {
    const cluster::Pool& pool = map.pools.at(pool_);
    const cluster::Shard& shard = *pool.find_shard(name_);
    desk_.open(map, pool, shard, now, output);
    if (desk_.notice_reign()) reign_ = {};
    primary_ = shard.primary.backend;
    if (desk_.may_decide()) decide();
    due_ = desk_.close();
  }
  output.wake = std::min(output.wake, due_);
}

void Steward::decide() {
  if (note_fitness(desk_)) return;
  const bool hands_over = desk_.shard().heir != cluster::BackendSerial{};
  if (hands_over) reign_.handing_over.step(desk_);
  if (hands_over || reign_.leading.step(desk_)) return keep_servers(desk_, reign_.trail);
  reign_.retinue.step(desk_, reign_.trail);
  keep_view(desk_);
  keep_servers(desk_, reign_.trail);
  reign_.fencing.step(desk_);
  if (!cluster::has_followers(desk_.pool().rules.consistency)) {
    reign_ = {.fencing = std::move(reign_.fencing)};
    return;
  }
  reign_.handing_over.consider(desk_);
  reign_.joining.step(desk_);
}

void Steward::saw(Moment errand, Sighting sighting, base::Instant now) {
  if (wake().saw(errand, std::move(sighting), now) != primary_) return;
  if (const Sighting* primary = desk_.sound_primary()) {
    reign_.trail.note(primary->offset, now);
    reign_.trail.note_acks(primary->acks, now);
  }
}

bool Steward::serves(cluster::BackendSerial backend) const {
  return std::ranges::count(desk_.servers(), backend) > 0;
}

ServerReport Steward::report_of(const cluster::ClusterMap& map,
                                cluster::BackendSerial backend) const {
  ServerReport report = reign_.joining.report_of(backend);
  const Watch& watch = desk_.watch(backend);
  if (auto words = reign_.leading.obstacle_of(backend); !words.empty()) {
    report.obstacle = std::move(words);
  } else if (backend == primary_) {
    report.obstacle = reign_.handing_over.obstacle();
  }
  if (report.obstacle.empty() && !watch.refusal.empty()) {
    report.obstacle = "refuses an order of the group: " + watch.refusal;
  }
  const auto named = map.backends.find(backend);
  const cluster::Shard* shard =
      named != map.backends.end() ? cluster::shard_of(map, named->second) : nullptr;
  const cluster::Enlisted* known = shard != nullptr ? shard->find_enlisted(backend) : nullptr;
  if (report.obstacle.empty() && known != nullptr && known->has_diverged &&
      shard->find_follower(backend) == nullptr) {
    report.obstacle =
        "has skipped replicated commands that it could not run, so it is not promoted";
  }
  if (watch.seen) report.warning = warning_of(*watch.seen, report.obstacle.empty());
  if (watch.seen && named != map.backends.end() &&
      cluster::is_foreign(map, named->second, watch.seen->mark.origin, watch.seen->keys) &&
      !mutated(cluster::ShardMutation::kIgnoreOrigin)) {
    report.foreign = watch.seen->mark;
    report.obstacle = cluster::refusal_of_foreign(map, named->second, report.foreign,
                                                  watch.seen->keys, watch.seen->run_id);
  }
  if (backend != primary_ && watch.seen && watch.seen->is_linked) {
    report.lag = reign_.trail.lag_of(watch.seen->offset, watch.asked_at);
  }
  return report;
}

}  // namespace quorate::failover
