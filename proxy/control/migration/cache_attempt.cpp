#include "proxy/control/migration/cache_attempt.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/control/memcached_waits.h"
#include "proxy/memcached/shards/mutation.h"

namespace quorate::control {

namespace {

constexpr base::Duration kBetweenLooks = std::chrono::milliseconds(200);
constexpr base::Duration kLagBeforeProblem = std::chrono::seconds(5);

}  // namespace

CacheAttempt::CacheAttempt(const cluster::ClusterMap& map, const cluster::Pool& pool,
                           cluster::SessionId session, cluster::MigrationProgress& progress)
    : Attempt(map, pool, session, progress) {
  using enum CopierStep;
  using memcached::Mutation;
  steps_ = {kConnect, Proposal::kClaim};
  if (state_ == cluster::MigrationState::kCopying) {
    steps_.emplace_back(kCheckTargets);
    plan_fence();
    if (!mutated(Mutation::kKeepOldItems)) steps_.emplace_back(kDeleteCopies);
    if (!pool.migration->has_copies) steps_.emplace_back(Proposal::kNoteCopies);
    steps_.emplace_back(kCopyAll);
    if (!mutated(Mutation::kCutOverAmidCopies))
      steps_.insert(steps_.end(), {kStopCopies, Wait{kTimeForCopies}});
    steps_.insert(steps_.end(), {kLookForDoubts, Proposal::kCutOver});
    return;
  }
  // A new owner that is down does not hold the cleanup up.
  std::erase_if(servers_,
                [&](const auto& one) { return !routes_->nodes()[one.first].gets_copies; });
  if (state_ == cluster::MigrationState::kCleaning) {
    plan_fence();
    if (!mutated(Mutation::kIgnoreLateReport)) steps_.emplace_back(kFlushIfReported);
  } else {
    steps_.insert(steps_.end(), {kStopCopies, Wait{kTimeForCopies}});
  }
  steps_.insert(steps_.end(), {kCleanUp, Proposal::kEnd});
}

void CacheAttempt::plan_fence() {
  steps_.insert(steps_.end(), {AwaitProxies{}, Wait{kTimeWithoutSession}, CopierStep::kRaiseFence});
  if (!mutated(memcached::Mutation::kSkipLeaseWait)) steps_.emplace_back(Wait{kMemcachedLeaseWait});
}

Attempt::Output CacheAttempt::advance(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                      base::Instant now) {
  if (!goes_on(map, pool) || task_) return {};
  if (waits(map, pool, now)) {
    if (state_ != cluster::MigrationState::kCleaning ||
        mutated(memcached::Mutation::kIgnoreLateReport)) {
      return {};
    }
    const bool is_due = now >= next_look_;
    if (is_due) next_look_ = now + kBetweenLooks;
    waits_until_ = std::min(waits_until_, next_look_);
    return is_due ? Output{.task = task_for(CopierStep::kFlushIfReported)} : Output{};
  }
  const Step step = steps_.front();
  steps_.pop_front();
  if (const auto* task = std::get_if<CopierStep>(&step)) return {.task = task_for(*task)};
  // A replica that has joined since was flushed, so it has no old copy.
  for (auto& [node, used] : servers_) {
    if (const cluster::Shard* shard = cluster::shard_of(map, map.backends.at(used.server.backend)))
      used.view = shard->view;
  }
  return {.proposal = propose(std::get<Proposal>(step))};
}

bool CacheAttempt::waits(const cluster::ClusterMap& map, const cluster::Pool& pool,
                         base::Instant now) {
  for (;; steps_.pop_front(), waits_since_.reset()) {
    waits_until_ = base::kNever;
    const auto* wait = std::get_if<Wait>(&steps_.front());
    if (wait == nullptr && !std::holds_alternative<AwaitProxies>(steps_.front())) return false;
    const base::Instant since = *(waits_since_ = waits_since_.value_or(now));
    if (wait != nullptr) {
      waits_until_ = since + wait->length;
      if (now < waits_until_) return true;
      continue;
    }
    fence_ = pool.migration_fence;
    const std::string late = cluster::proxies_before(map, pool, fence_);
    progress_.problem.clear();
    if (late.empty()) continue;
    if (now >= since + kLagBeforeProblem) {
      progress_.problem =
          ("these proxies have not adopted the change: " + late).substr(0, cluster::kMaxTextBytes);
    }
    return true;
  }
}

base::Instant CacheAttempt::deadline() const {
  return is_over_ || proposal_ || task_ ? base::kNever : waits_until_;
}

CopierTask CacheAttempt::task_for(CopierStep step) {
  task_ = step;
  if (step == CopierStep::kRaiseFence) return {.step = step, .epoch = fence_};
  CopierTask task{.step = step, .epoch = epoch_};
  for (const auto& [node, used] : servers_) {
    if (step == CopierStep::kConnect) task.servers[node] = used.server.backend;
  }
  return task;
}

void CacheAttempt::on_result(const CopierResult& result, base::Instant) {
  task_.reset();
  if (is_over_) return;
  if (must_cancel(result)) {
    steps_ = {Proposal::kCancel};
    return;
  }
  if (result.end != CopierResult::End::kDone) return fail(result.text);
  for (const auto& [node, run_id] : result.run_ids) servers_.at(node).server.run_id = run_id;
  if (!result.text.empty()) remark_ = result.text;
}

void CacheAttempt::on_outcome(const group::Outcome& outcome, base::Instant) {
  take_outcome(*std::exchange(proposal_, std::nullopt), outcome);
}

}  // namespace quorate::control
