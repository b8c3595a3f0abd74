#include "proxy/control/shards/io/shard_watch.h"

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

/// The leader polls at each tick, because its last poll bounds the error of an estimate.
constexpr base::Duration kLeaderPollInterval = std::chrono::milliseconds(50);
constexpr base::Duration kMemberPollInterval = std::chrono::seconds(1);
/// A cluster may have thousands of observers.
constexpr base::Duration kObserverPollInterval = std::chrono::seconds(5);
/// A reason that keeps changing adds one entry to the log in this time.
constexpr base::Duration kJoinRefusalPause = std::chrono::seconds(1);
constexpr base::Duration kTimePerRefusal = std::chrono::milliseconds(1);
constexpr size_t kJoinRefusalBytes = 1024;

}  // namespace

ShardWatch::ShardWatch(uv_loop_t* loop, io::ReadBuffer& buffer, const config::Settings& settings,
                       const Topology& topology, relay::ProcessFacts& facts, ReportOf report_of)
    : topology_(topology),
      facts_(facts),
      report_of_(std::move(report_of)),
      progress_(loop, buffer),
      losses_(settings, topology, progress_.table()) {}

void ShardWatch::on_tick(member::Membership& membership, const BackendTracker& backends,
                         bool has_caught_up) {
  const member::MemberStatus member_status = membership.member_status();
  const base::Instant now = common::monotonic_now();
  if (has_caught_up) log_.on_map(topology_.map());
  progress_.on_tick(topology_,
                    member_status.leads                             ? kLeaderPollInterval
                    : member_status.role == member::Role::kObserver ? kObserverPollInterval
                                                                    : kMemberPollInterval,
                    now);
  publish_facts(backends, now);
  if (!member_status.leads) {
    not_leading_at_ = now;
    return losses_.on_not_leading();
  }
  losses_.on_tick(membership, now, common::unix_seconds());
  note_join_refusals(membership, now, common::unix_seconds());
}

void ShardWatch::publish_facts(const BackendTracker& backends, base::Instant now) {
  const cluster::ClusterMap& map = topology_.map();
  if (map.index == facts_index_ && now < next_facts_) return;
  facts_index_ = map.index;
  next_facts_ = now + kMemberPollInterval;
  facts_.shards = std::make_shared<const relay::ShardFacts>(
      shard_facts(map, backends.failing(), progress_.table(), common::unix_seconds()));
}

void ShardWatch::note_join_refusals(member::Membership& membership, base::Instant now,
                                    uint64_t unix_seconds) {
  if (now < next_refusals_) return;
  next_refusals_ = now + base::paced({}, topology_.map().backends.size(), kTimePerRefusal);
  std::erase_if(next_notes_, [&](const auto& entry) { return entry.second <= now; });
  std::vector<cluster::NoteJoinRefusal> notes;
  for (const auto& [serial, backend] : topology_.map().backends) {
    const cluster::Pool& pool = topology_.map().pools.at(backend.pool);
    const bool has_notes =
        !pool.shards.empty() || topology_.map().cluster_version >= (pool.spec.is_quorum() ? 3 : 4);
    if (!has_notes) continue;
    const failover::ServerReport report = report_of_(serial);
    // `status` advises `pool adopt` at once, and that command reads the map.
    const cluster::Origin& found = report.foreign.origin;
    const bool is_urgent = found && found != backend.join_refusal.foreign.origin;
    // A new leader has not looked at the servers yet, and would take the refusals out of the map.
    const bool pauses = next_notes_.contains(serial) || now - not_leading_at_ < kJoinRefusalPause;
    if (pauses && !is_urgent) continue;
    cluster::JoinRefusal join_refusal{base::printable(report.join_refusal, kJoinRefusalBytes),
                                      report.failed_joins,
                                      0,
                                      report.foreign,
                                      base::printable(report.warning, kJoinRefusalBytes),
                                      report.is_mark_changed,
                                      report.ignored};
    // The numbers in a live shard's mark keep changing, and an adoption does not need them.
    if (join_refusal.foreign.view != 0)
      join_refusal.foreign = {.view = 1, .origin = report.foreign.origin};
    if (report.next_attempt != base::kNever && report.next_attempt > now) {
      const auto wait = std::chrono::ceil<std::chrono::seconds>(report.next_attempt - now);
      join_refusal.next_attempt = unix_seconds + static_cast<uint64_t>(wait.count());
    }
    // The time of the next attempt changes only with the number of failures.
    cluster::JoinRefusal known = backend.join_refusal;
    known.next_attempt = join_refusal.next_attempt;
    if (join_refusal == known) continue;
    next_notes_[serial] = now + kJoinRefusalPause;
    notes.push_back({serial, std::move(join_refusal)});
  }
  for (cluster::NoteJoinRefusal& note : notes) {
    membership.request(cluster::Change(std::move(note)), [](const group::Outcome&) {});
  }
}

void ShardWatch::close() {
  progress_.close();
  losses_.close();
}

}  // namespace quorate::control
