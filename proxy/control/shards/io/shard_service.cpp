#include "proxy/control/shards/io/shard_service.h"

#include <chrono>
#include <utility>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"
#include "proxy/control/shards/io/shard_log.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

/// The leader polls at each tick, because its last poll bounds the error of an estimate.
constexpr base::Duration kLeaderPollInterval = std::chrono::milliseconds(50);
constexpr base::Duration kMemberPollInterval = std::chrono::seconds(1);
/// A reason that keeps changing adds one entry to the log in this time.
constexpr base::Duration kJoinRefusalPause = std::chrono::seconds(1);
constexpr base::Duration kTimePerRefusal = std::chrono::milliseconds(1);
constexpr size_t kJoinRefusalBytes = 1024;

}  // namespace

void ShardService::set_membership(member::Membership& membership) {
  if (!settings_.cluster.data_dir.empty()) progress_.keep_history_in(settings_.cluster.data_dir);
  redis_.emplace(loop_, buffer_, settings_, membership);
  forgeries_.emplace(loop_, buffer_, settings_, topology_, membership);
}

void ShardService::wake() {
  if (redis_) redis_->wake();
}

void ShardService::on_plan() {
  if (forgeries_) forgeries_->wake();
}

void ShardService::on_tick(const Tick& tick) {
  const member::MemberStatus member_status = tick.membership.member_status();
  const base::Instant now = common::monotonic_now();
  if (has_caught_up_() && (logged_map_ == nullptr || logged_map_->index != topology_.map().index)) {
    log_shard_changes(logged_map_.get(), topology_.map());
    logged_map_ = topology_.shared_map();
  }
  // A cluster may have thousands of observers, and none of them becomes the leader.
  if (!topology_.plan().is_observer)
    progress_.on_tick(topology_, member_status.leads ? kLeaderPollInterval : kMemberPollInterval,
                      now);
  publish_facts(now);
  if (member_status.leads) {
    losses_.on_tick(tick.membership, now, common::unix_seconds());
    note_join_refusals(tick.membership, now, common::unix_seconds());
  } else {
    not_leading_at_ = now;
    losses_.on_not_leading();
  }
  redis_->on_tick();
  forgeries_->wake();
  if (tick.is_serving) memcached_.step(tick.membership);
}

void ShardService::close() {
  progress_.close();
  losses_.close();
  if (redis_) redis_->close();
  if (forgeries_) forgeries_->close();
  memcached_.close();
}

void ShardService::publish_facts(base::Instant now) {
  const cluster::ClusterMap& map = topology_.map();
  if (map.index == facts_index_ && now < next_facts_) return;
  facts_index_ = map.index;
  next_facts_ = now + kMemberPollInterval;
  facts_.shards = std::make_shared<const relay::ShardFacts>(
      shard_facts(map, backends_.failing(), progress_.table(), common::unix_seconds()));
}

failover::ServerReport ShardService::report_of(cluster::BackendSerial server) const {
  const cluster::ClusterMap& map = topology_.map();
  const cluster::Pool& pool = map.pools.at(map.backends.at(server).pool);
  if (pool.spec.is_quorum()) return admission_.report_of(server);
  if (pool.spec.protocol != cluster::Protocol::kRedis)
    return pool.shards.empty() ? failover::ServerReport() : memcached_.report_of(server);
  failover::ServerReport report = redis_->report_of(server);
  forgeries_->add_to(report, server);
  return report;
}

void ShardService::note_join_refusals(member::Membership& membership, base::Instant now,
                                      uint64_t unix_seconds) {
  if (now < next_refusals_) return;
  next_refusals_ = now + base::paced({}, topology_.map().backends.size(), kTimePerRefusal);
  std::erase_if(next_notes_, [&](const auto& entry) { return entry.second <= now; });
  std::vector<cluster::NoteJoinRefusal> notes;
  cluster::NoteSuperseded superseded;
  for (const auto& [serial, backend] : topology_.map().backends) {
    const cluster::Pool& pool = topology_.map().pools.at(backend.pool);
    const bool has_notes =
        !pool.shards.empty() || topology_.map().cluster_version >= (pool.spec.is_quorum() ? 3 : 4);
    if (!has_notes) continue;
    const failover::ServerReport report = report_of(serial);
    if (report.newer_generation != 0) superseded = {serial, report.newer_generation};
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
  if (superseded.generation != 0)
    membership.request(cluster::Change(superseded), [](const group::Outcome&) {});
}

}  // namespace quorate::control
