#include "proxy/control/incidents/map_change_reporter.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "consensus/cluster/shard_name.h"
#include "proxy/control/phrases.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::control {

namespace {

std::string_view event_of(cluster::BackendState state) {
  switch (state) {
    case cluster::BackendState::kEjected: return "backend ejected";
    case cluster::BackendState::kDraining: return "backend draining";
    case cluster::BackendState::kRemoved: return "backend removed";
    case cluster::BackendState::kUp:
    case cluster::BackendState::kJoining: break;  // neither state says that a server is in use
  }
  return {};
}

void tell_primaries(const cluster::ClusterMap& map, const cluster::Pool& before,
                    const cluster::Pool& pool, uint64_t now_ms, EventBatch& batch) {
  if (before.epoch == pool.epoch) return;
  std::map<std::string_view, cluster::BackendSerial> primaries;
  for (const cluster::Shard& shard : before.shards) primaries[shard.name] = shard.primary.backend;
  for (const cluster::Shard& shard : pool.shards) {
    const auto was = primaries.find(shard.name);
    if (was == primaries.end() || was->second == shard.primary.backend) continue;
    const std::string& address = map.backends.at(shard.primary.backend).spec.address;
    batch.events.push_back(
        {.time_ms = now_ms,
         .kind = EventKind::kPrimaryChanged,
         .pool = pool.spec.name,
         .backend = address,
         .epoch = pool.epoch,
         .text = fmt::format("{} is now the primary of shard {} of {}", address,
                             cluster::shown_shard_name(pool, shard.name), pool.spec.name)});
  }
}

void tell_migration(const cluster::Pool& before, const cluster::Pool& pool, EventBatch& batch) {
  const auto is_cut_over = [](const cluster::Pool& one) {
    return one.migration && one.migration->state == cluster::MigrationState::kCleaning;
  };
  const cluster::EndedMigration& ended = pool.last_migration;
  if (ended.id != before.last_migration.id) {
    batch.lines.push_back({ended.progress.problem.empty() ? EventLevel::kInfo : EventLevel::kWarn,
                           ended.is_done ? "migration done" : "migration cancelled",
                           {{"pool", pool.spec.name},
                            {"keys_copied", std::to_string(ended.progress.keys_copied)},
                            {"pause", length_word(ended.progress.pause_ms)},
                            {"because", ended.progress.problem}}});
  }
  if (pool.migration && (!before.migration || before.migration->id != pool.migration->id))
    batch.lines.push_back({EventLevel::kInfo, "migration began", {{"pool", pool.spec.name}}});
  if (is_cut_over(pool) && !is_cut_over(before))
    batch.lines.push_back({EventLevel::kInfo, "migration cut over", {{"pool", pool.spec.name}}});
}

uint32_t count_frozen_slots(const cluster::Pool& pool) {
  uint32_t slots = 0;
  for (const cluster::SlotRun& run : pool.slots) slots += is_frozen(pool, run) ? run.count : 0;
  return slots;
}

/// Nothing tells the age of a log, so the event does not promise that no write is lost.
/// A recovery with a loss has its record instead, from cluster version 4 on.
void tell_recovery(const cluster::ClusterMap& map, const cluster::Pool& before,
                   const cluster::Pool& pool, uint64_t now_ms, EventBatch& batch) {
  if (map.cluster_version < 4 || before.losses.count != pool.losses.count) return;
  const uint32_t were_frozen = count_frozen_slots(before);
  const uint32_t are_frozen = were_frozen == 0 ? 0 : count_frozen_slots(pool);
  if (are_frozen >= were_frozen) return;
  batch.events.push_back({.time_ms = now_ms,
                          .kind = EventKind::kInUse,
                          .pool = pool.spec.name,
                          .text = fmt::format("{} slots of {} have recovered from synced logs",
                                              were_frozen - are_frozen, pool.spec.name)});
}

}  // namespace

void MapChangeReporter::on_seen_by(cluster::BackendSerial backend,
                                   std::vector<cluster::MemberId> members) {
  seen_by_[backend] = std::move(members);
}

void MapChangeReporter::on_plan(std::shared_ptr<const cluster::ClusterMap> map,
                                const relay::ServingPlan& plan, bool is_live, uint64_t now_ms,
                                EventBatch& batch) {
  const auto before = std::exchange(map_, std::move(map));
  if (is_live && before != map_) {
    for (const auto& [serial, backend] : map_->backends) {
      const auto was = before->backends.find(serial);
      if (was != before->backends.end()) tell_backend(*map_, was->second, backend, now_ms, batch);
    }
    for (const auto& [serial, pool] : map_->pools) {
      const auto was = before->pools.find(serial);
      if (was == before->pools.end()) continue;
      tell_primaries(*map_, was->second, pool, now_ms, batch);
      tell_migration(was->second, pool, batch);
      tell_recovery(*map_, was->second, pool, now_ms, batch);
      tell_losses(was->second, pool, now_ms, batch);
    }
  }
  seen_by_.clear();
  auto former_epochs = std::exchange(epochs_, {});
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    epochs_[pool->id] = pool->epoch;
    const uint64_t was = former_epochs[pool->id];
    if (!is_live || was == 0 || was == pool->epoch) continue;
    batch.events.push_back(
        {.time_ms = now_ms,
         .kind = EventKind::kRingChanged,
         .pool = pool->name,
         .epoch = pool->epoch,
         .text = fmt::format("the ring of {} has changed (epoch {})", pool->name, pool->epoch)});
  }
}

void MapChangeReporter::tell_backend(const cluster::ClusterMap& map, const cluster::Backend& before,
                                     const cluster::Backend& backend, uint64_t now_ms,
                                     EventBatch& batch) const {
  const cluster::Pool& pool = map.pools.at(backend.pool);
  const std::string& address = backend.spec.address;
  if (!before.run_id.empty() && !backend.run_id.empty() && before.run_id != backend.run_id) {
    // The map does not say whether the new process has come with the move of the name, or later.
    const bool has_moved = !backend.resolution.former_ip.empty();
    batch.lines.push_back(
        {EventLevel::kInfo,
         has_moved ? "backend is another process" : "backend has restarted",
         {{"pool", pool.spec.name}, {"backend", address}, {"run_id", backend.run_id}}});
  }
  if (backend.evidence != before.evidence) {
    batch.lines.push_back({backend.is_faulty() ? EventLevel::kError : EventLevel::kInfo,
                           backend.is_faulty() ? "backend is faulty" : "evidence is cleared",
                           {{"pool", pool.spec.name},
                            {"backend", address},
                            {"what", backend.evidence.what},
                            {"key", backend.evidence.key},
                            {"seen_by", backend.evidence.seen_by}}});
  }
  const std::string_view event = event_of(backend.state);
  if (before.state == backend.state || event.empty()) return;
  const bool is_ejected = backend.state == cluster::BackendState::kEjected;
  std::vector<std::string> seen_by;
  if (const auto found = seen_by_.find(backend.serial); found != seen_by_.end()) {
    for (const cluster::MemberId id : found->second) {
      const auto member = map.members.find(id);
      if (member != map.members.end()) seen_by.push_back(member->second.name);
    }
  }
  const bool by_operator = is_ejected && backend.by_operator;
  batch.lines.push_back({is_ejected ? EventLevel::kWarn : EventLevel::kInfo,
                         event,
                         {{"pool", pool.spec.name},
                          {"backend", address},
                          {"epoch", std::to_string(pool.epoch)},
                          {"seen_by", fmt::format("{}", fmt::join(seen_by, ","))},
                          {"by", by_operator ? "operator" : ""}},
                         !by_operator});
  if (!is_ejected) return;
  const std::string cause = by_operator       ? " by an operator"
                            : seen_by.empty() ? ""
                                              : " (seen by " + listed(seen_by) + ")";
  batch.events.push_back(
      {.time_ms = now_ms,
       .kind = EventKind::kEjected,
       .level = EventLevel::kWarn,
       .pool = pool.spec.name,
       .backend = address,
       .seen_by = std::move(seen_by),
       .epoch = pool.epoch,
       .text = fmt::format("{} of {} is ejected{}", address, pool.spec.name, cause)});
}

void MapChangeReporter::tell_losses(const cluster::Pool& before, const cluster::Pool& pool,
                                    uint64_t now_ms, EventBatch& batch) const {
  if (before.losses == pool.losses) return;
  for (const cluster::Loss& loss : pool.losses.records) {
    const cluster::LossFindings& found = loss.findings;
    if (found.stage == cluster::LossStage::kNew || found.stage == cluster::LossStage::kHarmless) {
      continue;
    }
    const auto was = std::ranges::find(before.losses.records, loss.number, &cluster::Loss::number);
    if (was != before.losses.records.end() && was->findings.stage == found.stage) continue;
    const bool is_exact = found.stage == cluster::LossStage::kCounted;
    batch.events.push_back(
        {.time_ms = now_ms,
         .kind = EventKind::kWritesLost,
         .level = is_exact && found.writes == 0 ? EventLevel::kInfo : EventLevel::kError,
         .pool = pool.spec.name,
         .backend = loss.former_address,
         .member = found.member,
         .text = fmt::format("{} {} of {} has lost {}",
                             loss.former.run_id.empty() ? cause_text(loss.cause) : "failover",
                             loss.number, pool.spec.name, loss_text(pool, loss)),
         .number = loss.number,
         .count = std::max(found.writes, found.keys),
         .is_exact = is_exact,
         .keys = is_exact ? lost_keys_(pool.serial, loss.number) : std::vector<std::string>(),
         .file = found.file.empty() ? "" : fmt::format("{}/{}", kLostFolder, found.file)});
  }
}

}  // namespace quorate::control
