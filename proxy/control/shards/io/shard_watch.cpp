#include "proxy/control/shards/io/shard_watch.h"

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "proxy/common/clock.h"
#include "proxy/control/shards/shard_report.h"
#include "proxy/quorum/repair/copy_problems.h"

namespace quorate::control {

namespace {

/// The leader looks at each tick, because its last look bounds the error of an estimate.
constexpr base::Duration kLeaderLookInterval = std::chrono::milliseconds(50);
constexpr base::Duration kMemberLookInterval = std::chrono::seconds(1);
/// A cluster may have thousands of observers.
constexpr base::Duration kObserverLookInterval = std::chrono::seconds(5);
/// A reason that keeps changing adds one entry to the log in this time.
constexpr base::Duration kObstaclePause = std::chrono::seconds(1);
constexpr size_t kObstacleBytes = 1024;

}  // namespace

ShardWatch::ShardWatch(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                       const Topology& topology, relay::ProcessFacts& facts, ReportOf report_of)
    : topology_(topology),
      facts_(facts),
      report_of_(std::move(report_of)),
      progress_(loop, buffer),
      losses_(settings, topology, progress_.book()) {}

void ShardWatch::on_tick(member::Membership& membership, const BackendBook& backends,
                         bool has_caught_up) {
  const member::Standing standing = membership.standing();
  const base::Instant now = common::monotonic_now();
  if (has_caught_up) log_.on_map(topology_.map());
  progress_.on_tick(topology_,
                    standing.leads                ? kLeaderLookInterval
                    : standing.role == "observer" ? kObserverLookInterval
                                                  : kMemberLookInterval,
                    now);
  publish_facts(backends, now);
  if (!standing.leads) {
    not_leading_at_ = now;
    return losses_.on_not_leading();
  }
  losses_.on_tick(membership, now, common::unix_seconds());
  note_obstacles(membership, now, common::unix_seconds());
}

void ShardWatch::publish_facts(const BackendBook& backends, base::Instant now) {
  const cluster::ClusterMap& map = topology_.map();
  if (map.index == facts_index_ && now < next_facts_) return;
  facts_index_ = map.index;
  next_facts_ = now + kMemberLookInterval;
  facts_.shards = std::make_shared<const relay::ShardFacts>(
      shard_facts(map, backends.failing(), progress_.book(), common::unix_seconds()));
}

void ShardWatch::note_obstacles(member::Membership& membership, base::Instant now,
                                uint64_t unix_seconds) {
  std::erase_if(next_notes_, [&](const auto& entry) { return entry.second <= now; });
  std::vector<cluster::NoteObstacle> notes;
  for (const auto& [serial, backend] : topology_.map().backends) {
    const cluster::Pool& pool = topology_.map().pools.at(backend.pool);
    const bool has_notes =
        !pool.shards.empty() || (pool.rules.versioned() && topology_.map().rules >= 3);
    if (!has_notes) continue;
    const failover::ServerReport report = report_of_(serial);
    // `status` advises `pool adopt` at once, and that command reads the map.
    const cluster::Origin& found = report.foreign.origin;
    const bool is_urgent = found && found != backend.obstacle.foreign.origin;
    // A new leader has not looked at the servers yet, and would take the obstacles out of the map.
    const bool pauses = next_notes_.contains(serial) || now - not_leading_at_ < kObstaclePause;
    if (pauses && !is_urgent) continue;
    cluster::Obstacle obstacle{quorum::printable(report.obstacle, kObstacleBytes),
                               report.failed_joins, 0, report.foreign,
                               quorum::printable(report.warning, kObstacleBytes)};
    // The numbers in a live shard's mark keep changing, and an adoption does not need them.
    if (obstacle.foreign.view != 0) obstacle.foreign = {.view = 1, .origin = report.foreign.origin};
    if (report.next_attempt != base::kNever && report.next_attempt > now) {
      const auto wait = std::chrono::ceil<std::chrono::seconds>(report.next_attempt - now);
      obstacle.next_attempt = unix_seconds + static_cast<uint64_t>(wait.count());
    }
    // The time of the next attempt changes only with the number of failures.
    cluster::Obstacle known = backend.obstacle;
    known.next_attempt = obstacle.next_attempt;
    if (obstacle == known) continue;
    next_notes_[serial] = now + kObstaclePause;
    notes.push_back({serial, std::move(obstacle)});
  }
  for (cluster::NoteObstacle& note : notes) {
    membership.request(cluster::Change(std::move(note)), [](const group::Outcome&) {});
  }
}

void ShardWatch::close() {
  progress_.close();
  losses_.close();
}

}  // namespace quorate::control
