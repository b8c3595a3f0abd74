#include "proxy/control/migration/migration_attempt.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/migration_mutation.h"

namespace quorate::control {

namespace {

using cluster::MigrationMutation;
using cluster::MigrationState;
using cluster::mutated;

/// The grace period of a ProxyWait, unless a fifth of the longest pause is more.
constexpr std::chrono::milliseconds kProxyGrace{100};
/// A further round would not make the pause noticeably shorter.
constexpr std::chrono::milliseconds kShortRound{5};
constexpr std::chrono::milliseconds kBetweenRounds{100};
constexpr std::chrono::milliseconds kReplicaWait{200};
/// Before the cutover, a round follows, so that the changed keys do not pile up during a long save.
constexpr std::chrono::milliseconds kSaveWait{100};
constexpr std::chrono::milliseconds kLongestPauseBackoff{60'000};
constexpr std::chrono::milliseconds kLongestCleanupDelay{10'000};
constexpr uint32_t kProbesBeforeCleanup = 50;
/// After so many slow rounds or failed pauses, the operator is told.
constexpr uint32_t kTriesBeforeProblem = 3;

uint32_t rounded_up_ms(base::Duration length) {
  return static_cast<uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(length).count());
}

/// Returns true if the process had the migrated keys at the cutover, and cannot have lost them.
bool has_migrated_keys(const cluster::Migration& migration, const cluster::Shard* shard,
                       const cluster::ShardServer& server) {
  return std::ranges::any_of(migration.servers, [&](const cluster::MigrationServer& then) {
    const auto is_later = [&](const cluster::Rollback& one) { return one.from_view >= then.view; };
    return then.server.backend == server.backend && !then.server.run_id.empty() &&
           server.run_id.starts_with(then.server.run_id) &&
           (shard == nullptr || std::ranges::none_of(shard->rollbacks, is_later));
  });
}

template <class Kind>
bool begins_with(const auto& steps, Kind step) {
  const Kind* first = steps.empty() ? nullptr : std::get_if<Kind>(&steps.front());
  return first != nullptr && *first == step;
}

}  // namespace

MigrationAttempt::MigrationAttempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                   cluster::SessionId session, cluster::MigrationProgress& progress)
    : Attempt(map, pool, session, progress) {
  // The claim follows the connections. So each later runner finds these connections, and ends them.
  steps_ = {CopierStep::kConnect, Proposal::kClaim};
  if (!mutated(MigrationMutation::kSpareOldRunners)) steps_.emplace_back(CopierStep::kFenceRunners);
  state_ == MigrationState::kCopying ? plan_copy(*pool.migration) : plan_cleanup(pool);
}

void MigrationAttempt::plan_copy(const cluster::Migration& migration) {
  using enum CopierStep;
  const bool keeps = migration.orphans == cluster::OrphanPolicy::kKeep;
  if (!migration.has_copies) {
    steps_.insert(steps_.end(), {keeps ? kKeepOrphans : kCheckTargets, Proposal::kNoteCopies});
  }
  if ((migration.has_copies || keeps) && !mutated(MigrationMutation::kKeepOldCopies)) {
    steps_.emplace_back(kDeleteCopies);
  }
  steps_.insert(steps_.end(), {kStartFeed, kCopyAll});
  if (mutated(MigrationMutation::kFeedAfterScan)) std::swap(steps_.back(), steps_.end()[-2]);
}

void MigrationAttempt::plan_cleanup(const cluster::Pool& pool) {
  // Until the cutover is committed, the pool may keep its ring, and need the old guards.
  if (state_ == MigrationState::kCleaning && routes_->changes_guards())
    steps_.emplace_back(CopierStep::kRenewGuards);
  if (state_ == MigrationState::kCleaning && !mutated(MigrationMutation::kNoSaveBeforeCleanup)) {
    steps_.insert(steps_.end(), {CopierStep::kAwaitReplicas, CopierStep::kSave});
    // The map may have a replica that this runner does not know, and that has not saved.
    if (!pool.shards.empty()) steps_.emplace_back(Proposal::kConfirm);
  }
  if (state_ == MigrationState::kCleaning && progress_.keys_copied != 0) {
    // Meanwhile the sources still have the keys, in case a target fails under its new load.
    const std::chrono::milliseconds probes{uint64_t{pool.spec.detection.interval_ms} *
                                           kProbesBeforeCleanup};
    steps_.emplace_back(Wait{std::min(probes, kLongestCleanupDelay)});
  }
  steps_.insert(steps_.end(), {CopierStep::kCleanUp, CopierStep::kAwaitReplicas});
  // The map may have a primary or a replica that this runner does not know, and that has copies.
  if (!pool.shards.empty() && !mutated(MigrationMutation::kEndWithoutView))
    steps_.emplace_back(Proposal::kConfirm);
  steps_.emplace_back(Proposal::kEnd);
}

void MigrationAttempt::plan_pause() {
  using enum CopierStep;
  // A replica can refuse new connections only when it has the fence. So the last kill follows that.
  steps_ = {Proposal::kPause, kRaiseFence,     kAwaitProxies,     kCopyChanges,
            kAwaitReplicas,   kKillAtReplicas, Proposal::kCutOver};
  if (mutated(MigrationMutation::kKillBeforeFence)) std::swap(steps_[1], steps_[2]);
  if (mutated(MigrationMutation::kLastRoundBeforeFence)) {
    std::rotate(steps_.begin() + 1, steps_.begin() + 3, steps_.begin() + 4);
  }
  if (mutated(MigrationMutation::kForgetReplicas)) steps_.erase(steps_.begin() + 4);
  if (is_version_4_) steps_.insert(steps_.begin() + 4, kWriteEpoch);
}

MigrationAttempt::Output MigrationAttempt::advance(const cluster::ClusterMap& map,
                                                   const cluster::Pool& pool, base::Instant now) {
  if (!goes_on(map, pool)) return {};
  is_version_4_ = map.cluster_version >= 4;
  if (auto lost = lost_nodes(pool); !lost.empty()) return stop_cleanup(map, pool, std::move(lost));
  max_pause_ = std::chrono::milliseconds(pool.migration->max_pause_ms);
  // Version 3 can neither repeat a failed save nor go on without one, so it asks for none.
  skips_saves_ = pool.migration->skips_saves || !is_version_4_;
  if (state_ == MigrationState::kPaused && now >= paused_at_ + max_pause_) {
    resume(task_ == CopierStep::kAwaitReplicas ? "a replica is slow"
           : task_ == CopierStep::kCopyChanges ? "the last round is slow, or a server hangs"
                                               : "the cluster or a server is slow",
           task_ == CopierStep::kCopyChanges);
  }
  // Only the end of a pause does not wait for the task.
  if (task_ && !begins_with(steps_, Proposal::kResume)) return {};
  if (waits_until_ && now < *waits_until_) return {};
  waits_until_.reset();
  if (awaits_weak_target(map, pool)) {
    waits_until_ = now + kBetweenRounds;
    return {};
  }
  if (next_saver() == nullptr) {
    show_save({}, {});
    if (begins_with(steps_, CopierStep::kSave)) steps_.pop_front();
  }
  const auto is_switching_over = [](const cluster::Shard& shard) {
    return shard.failover_target != cluster::BackendSerial{};
  };
  // Workers hold keyspace events in a pause. The marker of a switchover would overtake them.
  if (begins_with(steps_, Proposal::kPause) && std::ranges::any_of(pool.shards, is_switching_over))
    steps_ = {Wait{kBetweenRounds}};
  if (steps_.empty()) {
    steps_ = {CopierStep::kAwaitReplicas, CopierStep::kCopyChanges};
    list_savers(map);
    weak_target_ = weak_target(map, pool);
  }
  const Step step = steps_.front();
  steps_.pop_front();
  if (const auto* task = std::get_if<CopierStep>(&step)) return {.task = task_for(*task, map, now)};
  if (const auto* proposal = std::get_if<Proposal>(&step)) {
    if (*proposal == Proposal::kPause) paused_at_ = now;
    return {.proposal = propose(*proposal)};
  }
  waits_until_ = now + std::get<Wait>(step).length;
  return {};
}

base::Instant MigrationAttempt::deadline() const {
  if (is_over_ || proposal_) return base::kNever;
  if (state_ == MigrationState::kPaused) return paused_at_ + max_pause_;
  return waits_until_.value_or(base::kNever);
}

std::vector<std::string> MigrationAttempt::lost_nodes(const cluster::Pool& pool) const {
  std::vector<std::string> lost;
  if (state_ != MigrationState::kCleaning || mutated(MigrationMutation::kCleanAfterRestart))
    return lost;
  const cluster::Migration& migration = *pool.migration;
  for (const auto& [index, epoch] : written_epochs_) {
    const MigrationRoutes::Node& node = routes_->nodes()[index];
    // Whatever file the server has loaded: the epoch was written behind the last copy.
    const bool has_epoch = epoch != 0 && (epoch == migration.cutover_epoch ||
                                          mutated(MigrationMutation::kAnyCutoverEpoch));
    if (node.is_owner && !has_epoch &&
        !has_migrated_keys(migration, pool.find_shard(node.name), servers_.at(index).server)) {
      lost.push_back(node.name);
    }
  }
  return lost;
}

MigrationAttempt::Output MigrationAttempt::stop_cleanup(const cluster::ClusterMap& map,
                                                        const cluster::Pool& pool,
                                                        std::vector<std::string> lost) {
  fail(cluster::server_of_node(map, pool, lost.front())->spec.address +
       " has restarted since the cutover, and may have lost keys. The cleanup has stopped, so the "
       "sources keep their remaining copies");
  std::erase_if(lost, [&](const std::string& node) {
    return std::ranges::contains(pool.migration->lost_nodes, node);
  });
  // A task would go on until the outcome, so the next attempt proposes instead.
  if (lost.empty() || task_ || !is_version_4_ || mutated(MigrationMutation::kHideLoss)) return {};
  proposal_ = Proposal::kNoteLoss;
  cluster::SetMigrationState change{pool_, epoch_, state_, session_};
  change.lost_nodes = std::move(lost);
  return {.proposal = std::move(change)};
}

std::optional<std::string> MigrationAttempt::weak_target(const cluster::ClusterMap& map,
                                                         const cluster::Pool& pool) const {
  if (pool.migration->is_forced) return std::nullopt;
  std::vector<NodePersistence> nodes;
  for (const MigrationRoutes::Node& node : routes_->nodes()) {
    cluster::Persistence of_all = cluster::Persistence::kUnknown;
    cluster::Persistence of_savers = cluster::Persistence::kUnknown;
    for (const cluster::Backend* server : cluster::servers_of(map, pool_, node.name)) {
      // The map may not yet know a server that has just started.
      const auto saved = persistence_at_save_.find(server->serial);
      const bool is_new = server->persistence == cluster::Persistence::kUnknown &&
                          saved != persistence_at_save_.end();
      const cluster::Persistence persistence = is_new ? saved->second : server->persistence;
      of_all = std::max(of_all, persistence);
      const auto is_it = [&](const Saver& one) { return one.server.backend == server->serial; };
      if (std::ranges::any_of(savers_, is_it)) of_savers = std::max(of_savers, persistence);
    }
    nodes.push_back(
        {cluster::server_of_node(map, pool, node.name)->spec.address, of_all, of_savers});
  }
  const bool is_after_cutover = state_ == MigrationState::kCleaning;
  const std::optional<std::string> why = loss_of_persistence(*routes_, nodes, is_after_cutover);
  if (!why) return std::nullopt;
  return *why + ". Change its settings" +
         (pool.shards.empty() ? "" : ", or let its replicas join") +
         (is_after_cutover ? "; `pool migration --no-save` goes on anyway"
                           : "; or cancel, and repeat the command with --force");
}

bool MigrationAttempt::awaits_weak_target(const cluster::ClusterMap& map,
                                          const cluster::Pool& pool) {
  if (state_ != MigrationState::kCleaning) return false;
  if (!begins_with(steps_, CopierStep::kSave) && !begins_with(steps_, CopierStep::kCleanUp))
    return false;
  const bool has_waited = weak_target_.has_value();
  if (has_waited) list_savers(map);
  weak_target_.reset();
  if (!skips_saves_) weak_target_ = weak_target(map, pool);
  if (weak_target_) {
    show_save({}, *weak_target_);
    return true;
  }
  if (!has_waited) return false;
  // The earlier saves were those of other servers, or under other settings.
  show_save({}, {});
  saved_.clear();
  if (!pool.shards.empty()) steps_.emplace_front(Proposal::kConfirm);
  steps_.insert(steps_.begin(), {CopierStep::kAwaitReplicas, CopierStep::kSave});
  return false;
}

void MigrationAttempt::list_savers(const cluster::ClusterMap& map) {
  savers_.clear();
  if (state_ == MigrationState::kCopying && mutated(MigrationMutation::kNoSaveBeforePause)) return;
  const auto add = [&](const cluster::ShardServer& server) {
    savers_.push_back({server, map.backends.at(server.backend).spec.address});
  };
  for (const auto& [index, used] : servers_) {
    // After the cutover, the routes point backwards.
    const MigrationRoutes::Node& node = routes_->nodes()[index];
    if (!(state_ == MigrationState::kCleaning ? node.is_owner : node.gets_copies)) continue;
    add(used.server);
    const cluster::Shard* shard = cluster::shard_of(map, map.backends.at(used.server.backend));
    if (shard == nullptr || mutated(MigrationMutation::kSaveOnlyPrimaries)) continue;
    for (const cluster::ShardReplica& replica : shard->replicas) {
      if (replica.stage != cluster::ReplicaStage::kJoining) add(replica.server);
    }
  }
}

const MigrationAttempt::Saver* MigrationAttempt::next_saver() const {
  if (skips_saves_ || state_ == MigrationState::kCancelling) return nullptr;
  const auto next = std::ranges::find_if(
      savers_, [this](const Saver& one) { return !std::ranges::contains(saved_, one.server); });
  return next == savers_.end() ? nullptr : &*next;
}

void MigrationAttempt::on_save(const CopierResult& result) {
  if (result.end == CopierResult::End::kDone) {
    saved_.push_back(saving_.server);
    persistence_at_save_[saving_.server.backend] = result.persistence;
    show_save({}, {});
  } else {
    show_save(saving_.address, result.text.empty() ? "" : saving_.address + " " + result.text);
  }
  last_round_ = base::Duration::max();
  // The replicas may have changed meanwhile, and each must have the keys before it saves.
  if (state_ == MigrationState::kCleaning)
    steps_.insert(steps_.begin(), {CopierStep::kAwaitReplicas, CopierStep::kSave});
}

void MigrationAttempt::show_save(const std::string& address, std::string problem) {
  progress_.saving = is_version_4_ ? address : "";
  if (problem.empty() && save_problem_.empty()) return;
  progress_.problem = save_problem_ = std::move(problem).substr(0, cluster::kMaxTextBytes);
}

CopierTask MigrationAttempt::task_for(CopierStep step, const cluster::ClusterMap& map,
                                      base::Instant now) {
  task_ = step;
  task_began_ = now;
  CopierTask task{.step = step, .epoch = epoch_, .is_paused = state_ == MigrationState::kPaused};
  if (step == CopierStep::kAwaitProxies) {
    task.grace = std::max<base::Duration>(kProxyGrace, max_pause_ / 5);
    task.timeout = max_pause_ / 2;
    // The wait for a large fleet may be why the last pause had no time for its cutover.
    if (failed_pauses_ > 0) task.timeout = std::min(task.timeout, task.grace);
  }
  if (step == CopierStep::kCopyChanges && task.is_paused)
    task.timeout = paused_at_ + max_pause_ - now;
  if (step == CopierStep::kAwaitReplicas) list_savers(map);
  if (step == CopierStep::kSave) {
    saving_ = *next_saver();
    task.target = saving_.server;
    task.timeout = kSaveWait;
  }
  for (auto& [node, used] : servers_) {
    if (step == CopierStep::kConnect) task.servers[node] = used.server.backend;
    const cluster::Shard* shard = cluster::shard_of(map, map.backends.at(used.server.backend));
    if (step != CopierStep::kAwaitReplicas || shard == nullptr) continue;
    used.view = shard->view;
    for (const cluster::ShardReplica& replica : shard->replicas) {
      if (replica.stage != cluster::ReplicaStage::kJoining)
        task.replicas.emplace(node, replica.server.backend);
    }
    task.timeout = state_ == MigrationState::kPaused ? paused_at_ + max_pause_ - now : kReplicaWait;
  }
  return task;
}

void MigrationAttempt::on_result(const CopierResult& result, base::Instant now) {
  using enum CopierResult::End;
  const CopierStep step = *std::exchange(task_, std::nullopt);
  if (is_over_) return;
  if (must_cancel(result)) {
    steps_ = {Proposal::kCancel};
    return;
  }
  if (result.end == kFailed || result.end == kImpossible) return fail(result.text);
  for (const auto& [node, run_id] : result.run_ids) {
    servers_.at(node).server.run_id = run_id;
    const auto written = result.epochs.find(node);
    written_epochs_[node] = written == result.epochs.end() ? 0 : written->second;
  }
  if (step == CopierStep::kSave) return on_save(result);
  if (step == CopierStep::kCopyChanges) return on_round(result, now);
  const bool deletes = state_ == MigrationState::kCleaning || state_ == MigrationState::kCancelling;
  if (step == CopierStep::kAwaitReplicas) {
    lagging_replica_ = result.end == kDone ? "" : result.text;
    if (deletes) progress_.problem = save_problem_;
  }
  if (step == CopierStep::kCleanUp && result.end == kDone && !result.text.empty())
    remark_.append(remark_.empty() ? "" : "; ").append(result.text);
  if (result.end == kDone) return;
  if (deletes) {
    progress_.problem = result.text;
    steps_.insert(steps_.begin(), {Wait{kBetweenRounds}, step});
  } else if (state_ != MigrationState::kPaused || proposal_) {
    return;
  } else if (step == CopierStep::kAwaitReplicas) {
    resume(result.text);
  } else if (!mutated(MigrationMutation::kSpareLateProxies)) {
    steps_.emplace_front(CopierStep::kKillProxies);
  }
}

void MigrationAttempt::on_round(const CopierResult& result, base::Instant now) {
  const base::Duration length = now - task_began_;
  progress_.round_ms = rounded_up_ms(length);
  const bool is_slow = length >= max_pause_ / 2;
  const bool is_incomplete = result.end == CopierResult::End::kNotYet;
  if (is_slow || is_incomplete) slow_key_ = result.client_data.substr(0, cluster::kMaxTextBytes);
  if (state_ == MigrationState::kPaused) {
    if (is_incomplete && !proposal_) resume(result.text, true);
    return;
  }
  const bool shrinks = length < std::exchange(last_round_, length) / 2;
  slow_rounds_ = is_slow || !lagging_replica_.empty() ? slow_rounds_ + 1 : 0;
  if (slow_rounds_ == 0 && failed_pauses_ < kTriesBeforeProblem) progress_.problem = save_problem_;
  if (slow_rounds_ >= kTriesBeforeProblem && !shrinks) {
    progress_.problem =
        is_slow ? fmt::format(
                      "keys change faster than a pause of {} allows: the last round took "
                      "{} for {}",
                      base::format_duration(max_pause_), base::format_duration(length), result.text)
                : lagging_replica_;
    if (is_slow) problem_of_rounds_ = progress_.problem;
  }
  if (weak_target_) progress_.problem = weak_target_->substr(0, cluster::kMaxTextBytes);
  if (now < next_pause_ || !lagging_replica_.empty() || weak_target_) {
    steps_ = {Wait{kBetweenRounds}};
    last_round_ = base::Duration::max();
  } else if (next_saver() != nullptr) {
    steps_ = {CopierStep::kSave};
  } else if (!is_slow && (length < kShortRound || !shrinks)) {
    plan_pause();
  }
}

void MigrationAttempt::on_outcome(const group::Outcome& outcome, base::Instant now) {
  const Proposal proposal = *std::exchange(proposal_, std::nullopt);
  const auto* refused = std::get_if<group::Refused>(&outcome);
  if (refused != nullptr && proposal == Proposal::kCutOver) return resume(refused->text);
  if (!take_outcome(proposal, outcome)) return;
  if (proposal == Proposal::kResume || proposal == Proposal::kCutOver)
    progress_.pause_ms = rounded_up_ms(now - paused_at_);
  if (proposal == Proposal::kResume) {
    next_pause_ = now + std::min(std::chrono::milliseconds(1000 << std::min(failed_pauses_++, 6U)),
                                 kLongestPauseBackoff);
  }
}

void MigrationAttempt::resume(const std::string& why, bool is_due_to_round) {
  const Proposal* first = steps_.empty() ? nullptr : std::get_if<Proposal>(&steps_.front());
  if (first != nullptr && (*first == Proposal::kResume || *first == Proposal::kCancel)) return;
  steps_ = {Proposal::kResume};
  if (failed_pauses_ + 1 < kTriesBeforeProblem) return;
  progress_.problem = fmt::format("{} pauses have ended without a cutover within {}: {}",
                                  failed_pauses_ + 1, base::format_duration(max_pause_), why);
  if (is_due_to_round) problem_of_rounds_ = progress_.problem;
}

}  // namespace quorate::control
