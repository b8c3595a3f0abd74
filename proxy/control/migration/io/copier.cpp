#include "proxy/control/migration/io/copier.h"

#include <algorithm>
#include <chrono>
#include <new>
#include <utility>

#include "backends/redis/connection_names.h"
#include "consensus/base/assert.h"
#include "proxy/client/keys/error.h"

namespace quorate::control {

namespace {

CopierResult result_with(CopierResult::End end, base::Problem problem) {
  if (!problem.client_data.empty()) problem.text += " (the log of the proxy that copies says more)";
  return {
      .end = end, .text = std::move(problem.text), .client_data = std::move(problem.client_data)};
}

}  // namespace

Copier::Copier(MigrationSite site, std::function<void(CopierResult)> on_result)
    : site_(std::move(site)),
      on_result_(std::move(on_result)),
      retry_policy_(std::nullopt, {.interruption = [this]() -> std::optional<std::string> {
                      if (canceller_->is_cancelled()) return "stopped";
                      return std::nullopt;
                    }}),
      thread_([this] { run(); }) {}

void Copier::start(CopierTask task, OrphanFinder::Plan plan) {
  const std::lock_guard lock(mutex_);
  order_ = {std::move(task), std::move(plan)};
  has_order_.notify_one();
}

void Copier::stop() {
  canceller_->cancel();
  const std::lock_guard lock(mutex_);
  has_order_.notify_one();
}

CopierCounts Copier::counts() const {
  return {counts_.to_scan, counts_.scanned, counts_.copied, counts_.deleted};
}

void Copier::run() {
  using enum CopierResult::End;
  constexpr std::chrono::milliseconds kIdleSlice{50};
  while (true) {
    std::unique_lock lock(mutex_);
    has_order_.wait_for(lock, kIdleSlice, [this] { return order_ || canceller_->is_cancelled(); });
    if (canceller_->is_cancelled()) break;
    if (!order_) {
      lock.unlock();
      idle();
      continue;
    }
    const Order order = *std::exchange(order_, std::nullopt);
    lock.unlock();
    try {
      on_result_(carry_out(order));
    } catch (const keys::TransientError& error) {
      on_result_(result_with(kFailed, error.problem()));
    } catch (const keys::RepeatedError& error) {
      on_result_(result_with(kFailed, error.problem()));
    } catch (const keys::Error& error) {
      on_result_(result_with(kImpossible, error.problem()));
    } catch (const std::bad_alloc&) {
      on_result_({kFailed, "the runner has run out of memory"});
    }
  }
  fence_.reset();
  keys_.reset();
  nodes_.clear();
  has_stopped_ = true;
}

void Copier::idle() {
  try {
    if (keys_ && idle_failure_.empty()) keys_->listen();
  } catch (const keys::Error& error) {
    idle_failure_ = error.problem();
  }
}

keys::Endpoint Copier::endpoint_of(const relay::BackendPlan& server) const {
  // The dump of a large key keeps a server silent for long.
  constexpr std::chrono::seconds kShortestTimeout{10};
  keys::Endpoint endpoint = endpoint_of_node(
      server, std::max<base::Duration>(site_.pool->limits.wait_limit(), kShortestTimeout));
  endpoint.max_value_bytes = site_.max_key_bytes();
  endpoint.connection_name = redis::copier_name(epoch_, server.mark_check.view) +
                             redis::migration_suffix(site_.pool->migration.fence_name, epoch_);
  endpoint.client_command = site_.client_command;
  endpoint.canceller = canceller_;
  return endpoint;
}

CopierResult Copier::connect(const CopierTask& task) {
  if (!site_.refusal.empty()) throw keys::Error(site_.refusal);
  epoch_ = task.epoch;
  CopierResult result;
  for (const auto& entry : task.servers) {
    const size_t index = entry.first;
    NodeConnection& node =
        nodes_
            .try_emplace(index, site_, index, endpoint_of(site_.servers[index].server()),
                         retry_policy_)
            .first->second;
    node.require_own_data();
    for (const auto& earlier : result.run_ids) node.require_other_than(nodes_.at(earlier.first));
    result.run_ids[index] = node.run_id();
  }
  keys_.emplace(site_, nodes_, retry_policy_, counts_);
  fence_.emplace(site_.pool->migration.fence_name, nodes_, retry_policy_,
                 [this] { keys_->listen(); });
  return result;
}

CopierResult Copier::carry_out(const Order& order) {
  const CopierTask& task = order.task;
  if (task.step == CopierStep::kConnect) return connect(task);
  ASSERT(keys_ && fence_);
  if (!idle_failure_.empty()) return result_with(CopierResult::End::kFailed, idle_failure_);
  const auto endpoint_of_replica = [&](cluster::BackendSerial serial) {
    const auto found = std::ranges::find_if(order.plan->backends, [&](const auto& one) {
      return one != nullptr && one->serial == serial;
    });
    if (found == order.plan->backends.end()) throw keys::TransientError("is not in the plan");
    return endpoint_of(**found);
  };
  switch (task.step) {
    case CopierStep::kFenceRunners: fence_->kill(redis::kCopierName, epoch_); break;
    case CopierStep::kCheckTargets: keys_->check_targets(); break;
    case CopierStep::kKeepOrphans: keys_->keep_orphans(); break;
    case CopierStep::kDeleteCopies: keys_->delete_copies(false); break;
    case CopierStep::kStartFeed: keys_->start_feed(); break;
    case CopierStep::kCopyAll: keys_->copy_all(); break;
    case CopierStep::kCopyChanges: {
      base::Problem copied = keys_->copy_changes();
      if (task.is_paused) keys_->prepare_cutover();
      return result_with(CopierResult::End::kDone, copied);
    }
    case CopierStep::kRaiseFence: fence_->raise(task.epoch); break;
    case CopierStep::kAwaitProxies: return fence_->await_proxies(task);
    case CopierStep::kKillProxies: fence_->kill(redis::kWorkerName, task.epoch); break;
    case CopierStep::kAwaitReplicas: return fence_->await_replicas(task, endpoint_of_replica);
    case CopierStep::kKillAtReplicas: fence_->kill_at_replicas(task.epoch); break;
    case CopierStep::kRemoveGuards: keys_->remove_guards(); break;
    case CopierStep::kCleanUp: keys_->delete_copies(true); break;
    case CopierStep::kConnect: ASSERT(false);
  }
  return {};
}

}  // namespace quorate::control
