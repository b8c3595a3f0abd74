#include "proxy/control/rollout/rollout_runner.h"

#include <algorithm>
#include <chrono>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/control/memcached_waits.h"
#include "proxy/control/mutation.h"

namespace quorate::control {

namespace {

constexpr base::Duration kFenceRetry = std::chrono::milliseconds(300);
constexpr base::Duration kFenceRefresh = std::chrono::seconds(10);

/// Returns true for the leader. If the leader's file lacks the pool, it is true for all members.
bool fences_pool(const RolloutRunner::Input& input, const cluster::Pool& pool) {
  if (input.leads || input.is_observer) return input.leads;
  return std::ranges::any_of(input.map.sessions, [&](const auto& entry) {
    const cluster::Session& session = entry.second;
    return session.name == input.leader && session.has_named_keys &&
           cluster::keys_of(session, pool.serial) == nullptr;
  });
}

}  // namespace

std::optional<std::string> fencing_problem(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool, const FenceResults& results) {
  const auto is_open = [&](cluster::BackendSerial serial) {
    const auto result = results.find(serial);
    return serial != cluster::BackendSerial{} && (result == results.end() || result->second);
  };
  // A proxy needs a majority of a slot's replicas. A faulty server may only claim to be fenced.
  const int faulty =
      trusts_servers(pool.spec.consistency) || mutated(ControlMutation::kTrustFaultyServer) ? 0 : 1;
  const auto is_in_open_majority = [&](cluster::BackendSerial serial) {
    return std::ranges::any_of(pool.replica_sets, [&](const cluster::SlotReplicas& set) {
      return set.contains(serial) &&
             std::ranges::count_if(set.all(), is_open, &cluster::SlotReplicas::Place::backend) +
                     faulty >
                 set.count / 2;
    });
  };
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved ||
        !is_open(serial) || (pool.spec.is_quorum() && !is_in_open_majority(serial))) {
      continue;
    }
    return results.contains(serial) ? results.at(serial) : backend.spec.address + " is not ready";
  }
  return std::nullopt;
}

RolloutRunner::Output RolloutRunner::step(const Input& input) {
  const cluster::ClusterMap& map = input.map;
  std::erase_if(attempts_, [&](const auto& entry) { return !map.pools.contains(entry.first); });
  Output output;
  // One attempt runs at a time. The pool that has waited longest comes next.
  const cluster::Pool* next = nullptr;
  base::Instant earliest = input.now;
  for (const auto& [serial, pool] : map.pools) {
    const cluster::Rollout& rollout = pool.rollout;
    if (rollout.epoch == 0 || pool.is_released() || !fences_pool(input, pool)) continue;
    if (cluster::has_lagging_proxies(map, pool) && !mutated(ControlMutation::kFenceBeforeAdoption))
      continue;
    Attempt& attempt = attempts_[serial];
    if (const std::pair state(rollout.epoch, rollout.fencing_epoch); attempt.state != state) {
      attempt.state = state;
      attempt.not_before = input.now + kTimeWithoutSession;
    }
    if (input.now < attempt.not_before) continue;
    if (rollout.state == cluster::RolloutState::kAdopting) {
      output.proposals.push_back({serial, rollout.epoch, cluster::RolloutState::kFencing});
      continue;
    }
    if (!input.is_served(pool)) continue;
    const bool is_tried =
        attempt.fencing_epoch == rollout.fencing_epoch ||
        (mutated(ControlMutation::kReuseOldResults) && attempt.fencing_epoch != 0);
    if (rollout.is_complete() && mutated(ControlMutation::kSkipFenceRefresh)) continue;
    const base::Instant due = !is_tried               ? base::Instant{}
                              : rollout.is_complete() ? attempt.ended + kFenceRefresh
                                                      : advance(input, pool, attempt, output);
    if (due >= earliest) continue;
    earliest = due;
    next = &pool;
  }
  if (next != nullptr) output.task = begin_attempt(map, *next);
  return output;
}

base::Instant RolloutRunner::advance(const Input& input, const cluster::Pool& pool,
                                     const Attempt& attempt, Output& output) {
  auto problem = fencing_problem(input.map, pool, attempt.results);
  if (mutated(ControlMutation::kCompleteDespiteProblem)) problem.reset();
  const std::string text = problem.value_or("").substr(0, cluster::kMaxTextBytes);
  const bool has_leases =
      pool.spec.protocol != cluster::Protocol::kRedis && !mutated(ControlMutation::kSkipLeaseWait);
  if (!problem && (!has_leases || input.now >= attempt.ended + kMemcachedLeaseWait)) {
    output.proposals.push_back({pool.serial, pool.rollout.epoch, cluster::RolloutState::kComplete});
  } else if (text.empty() != pool.rollout.problem.empty() ||
             (text != pool.rollout.problem && input.now >= reported_at_ + kFenceRefresh)) {
    reported_at_ = input.now;
    output.proposals.push_back(
        {pool.serial, pool.rollout.epoch, cluster::RolloutState::kFencing, false, text});
  }
  return problem ? attempt.ended + kFenceRetry : base::kNever;
}

FenceTask RolloutRunner::begin_attempt(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  const cluster::Rollout& rollout = pool.rollout;
  const bool is_redis = pool.spec.protocol == cluster::Protocol::kRedis;
  FenceTask task{.pool = pool.serial, .fence = is_redis ? rollout.fencing_epoch : rollout.fence};
  const bool needs_all = !rollout.is_complete() && !pool.spec.is_quorum() &&
                         !mutated(ControlMutation::kSkipEjectedServer);
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved) continue;
    if (backend.state == cluster::BackendState::kEjected && !needs_all) continue;
    if (pool.spec.is_quorum() && !backend.incarnation) continue;
    const bool is_replica = shard_of(map, backend) != nullptr && !is_primary(map, backend);
    task.servers.insert(is_replica ? task.servers.end() : task.servers.begin(),
                        {serial, is_replica});
  }
  Attempt& attempt = attempts_[pool.serial];
  attempt = {.fencing_epoch = rollout.fencing_epoch, .state = attempt.state};
  return task;
}

void RolloutRunner::on_results(cluster::PoolSerial pool, FenceResults results,
                               base::Instant ended) {
  Attempt& attempt = attempts_.at(pool);
  attempt.results = std::move(results);
  attempt.ended = ended;
}

}  // namespace quorate::control
