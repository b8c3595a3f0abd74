#include "proxy/control/migration/io/migration_driver.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <new>
#include <optional>
#include <thread>
#include <utility>

#include "backends/redis/connection_names.h"
#include "consensus/base/assert.h"
#include "consensus/base/problem.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/migration/io/cache_copier.h"
#include "proxy/control/migration/io/key_copier.h"
#include "proxy/control/migration/io/target_saver.h"
#include "proxy/control/migration/migration_runner.h"

namespace quorate::control {

namespace {

CopierResult result_with(CopierResult::End end, base::Problem problem) {
  if (!problem.client_data.empty()) problem.text += " (the log of the proxy that copies says more)";
  return {
      .end = end, .text = std::move(problem.text), .client_data = std::move(problem.client_data)};
}

}  // namespace

/// Carries out the tasks of one attempt of a migration (copier_task.h), on a thread of its own. All
/// public methods are called on the control thread.
class Copier {
 public:
  /// `on_result` is called on the copier's thread.
  Copier(MigrationSite site, std::function<void(CopierResult)> on_result)
      : site_(std::move(site)),
        on_result_(std::move(on_result)),
        retry_policy_(std::nullopt, {.interruption = [this]() -> std::optional<std::string> {
                        if (canceller_->is_cancelled()) return "stopped";
                        return std::nullopt;
                      }}),
        thread_([this] { run(); }) {}

  /// Waits for the thread. That takes long only while it connects.
  ~Copier() { stop(); }
  Copier(const Copier&) = delete;
  Copier& operator=(const Copier&) = delete;

  /// `plan` has the servers that the task names. REQUIRES: the last task has had its result.
  void start(CopierTask task, OrphanFinder::Plan plan) {
    const std::lock_guard lock(mutex_);
    order_ = {std::move(task), std::move(plan)};
    has_order_.notify_one();
  }

  /// Closes the connections. A result may still follow.
  void stop() {
    canceller_->cancel();
    const std::lock_guard lock(mutex_);
    has_order_.notify_one();
  }

  bool has_stopped() const { return has_stopped_; }
  CopierCounts counts() const {
    return {counts_.to_scan, counts_.scanned, counts_.copied, counts_.deleted};
  }

 private:
  struct Order {
    CopierTask task;
    OrphanFinder::Plan plan;
  };

  void run() {
    using enum CopierResult::End;
    constexpr std::chrono::milliseconds kIdleSlice{50};
    while (true) {
      std::unique_lock lock(mutex_);
      has_order_.wait_for(lock, kIdleSlice,
                          [this] { return order_ || canceller_->is_cancelled(); });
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
        // A server refuses writes after a failed save. That ends with the next save that succeeds.
        // A password may have changed during the task, and the next attempt has the new one.
        const std::string why = error.problem().text;
        const bool may_pass = why.ends_with("MISCONF") || why.ends_with("WRONGPASS");
        on_result_(result_with(may_pass ? kFailed : kImpossible, error.problem()));
      } catch (const std::bad_alloc&) {
        on_result_({kFailed, "the runner has run out of memory"});
      }
    }
    items_.reset();
    fence_.reset();
    keys_.reset();
    nodes_.clear();
    has_stopped_ = true;
  }

  void idle() {
    try {
      if (keys_ && idle_failure_.empty()) keys_->listen();
    } catch (const keys::Error& error) {
      idle_failure_ = error.problem();
    }
  }

  CopierResult carry_out(const Order& order) {
    const CopierTask& task = order.task;
    if (site_.pool->protocol == cluster::Protocol::kMemcached) {
      if (!items_) items_.emplace(site_, canceller_, counts_);
      return items_->carry_out(task);
    }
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
      case CopierStep::kCopyChanges:
        if (task.is_paused) return copy_last_changes(task);
        return result_with(CopierResult::End::kDone, keys_->copy_changes());
      case CopierStep::kRaiseFence: fence_->raise(task.epoch); break;
      case CopierStep::kAwaitProxies: return fence_->await_proxies(task);
      case CopierStep::kKillProxies: fence_->kill(redis::kWorkerName, task.epoch); break;
      case CopierStep::kWriteEpoch:
        for (auto& [index, node] : nodes_) {
          if (node.node().gets_copies) node.write_epoch(task.epoch);
        }
        break;
      case CopierStep::kSave: return save(task);
      case CopierStep::kAwaitReplicas: return fence_->await_replicas(task, endpoint_of_replica);
      case CopierStep::kKillAtReplicas: fence_->kill_at_replicas(task.epoch); break;
      case CopierStep::kRenewGuards: keys_->renew_guards(); break;
      case CopierStep::kCleanUp: return {.text = keys_->clean_up()};
      case CopierStep::kConnect:
      case CopierStep::kStopCopies:
      case CopierStep::kLookForDoubts:
      case CopierStep::kFlushIfReported: ASSERT(false);
    }
    return {};
  }

  CopierResult copy_last_changes(const CopierTask& task) {
    const base::Instant deadline = common::monotonic_now() + task.timeout;
    const base::Problem copied = keys_->copy_changes(deadline);
    const bool has_all_events = keys_->hand_over_events(task.epoch, deadline);
    if (const auto late = keys_->late_large_key())
      return result_with(CopierResult::End::kNotYet, *late);
    if (!has_all_events)
      return {CopierResult::End::kNotYet, "a source has not removed the expired fields of a hash"};
    keys_->prepare_cutover();
    return result_with(CopierResult::End::kDone, copied);
  }

  CopierResult save(const CopierTask& task) {
    for (auto& [index, node] : nodes_) {
      if (node.server().serial == task.target.backend) return saver_.save(task, node.keyspace());
    }
    try {
      return saver_.save(task, fence_->replica(task.target.backend));
    } catch (const keys::Error& error) {
      // The next wait for the replicas connects again. A lost primary fails that task.
      return {CopierResult::End::kNotYet, "has not saved: " + error.problem().text};
    }
  }

  CopierResult connect(const CopierTask& task) {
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
      node.mark_scans(epoch_);
      for (const auto& earlier : result.run_ids) node.require_other_than(nodes_.at(earlier.first));
      result.run_ids[index] = node.run_id();
      result.epochs[index] = node.written_epoch();
    }
    keys_.emplace(site_, nodes_, retry_policy_, counts_);
    fence_.emplace(site_.pool->migration.fence_name, nodes_, retry_policy_,
                   [this] { keys_->listen(); });
    return result;
  }

  keys::Endpoint endpoint_of(const relay::BackendPlan& server) const {
    // The dump of a large key keeps a server silent for long.
    constexpr std::chrono::seconds kShortestTimeout{10};
    keys::Endpoint endpoint = endpoint_of_node(
        server, std::max<base::Duration>(site_.pool->limits.wait_limit(), kShortestTimeout));
    endpoint.max_value_bytes = site_.max_key_bytes();
    endpoint.connection_name = redis::copier_name(epoch_, server.mark_check.view) +
                               redis::migration_suffix(site_.pool->migration.fence_name, epoch_);
    endpoint.client_command = site_.client_command;
    endpoint.is_no_touch = true;
    endpoint.canceller = canceller_;
    return endpoint;
  }

  const MigrationSite site_;
  const std::function<void(CopierResult)> on_result_;
  const std::shared_ptr<keys::Canceller> canceller_ = std::make_shared<keys::Canceller>();
  SharedCopierCounts counts_;
  std::atomic<bool> has_stopped_{false};
  std::mutex mutex_;
  std::condition_variable has_order_;
  std::optional<Order> order_;

  // These belong to the thread.
  uint64_t epoch_ = 0;  // in the names of the connections
  keys::RetryPolicy retry_policy_;
  base::Problem idle_failure_;  // the result of the next task
  NodeConnections nodes_;
  std::optional<KeyCopier> keys_;
  std::optional<ProxyFence> fence_;
  std::optional<CacheCopier> items_;  // does all the work in a memcached pool
  TargetSaver saver_{site_.config_command, [this] { keys_->listen(); }};

  std::jthread thread_;  // declared last, so that the thread is joined first
};

struct MigrationDriver::Run {
  uint64_t id = 0;  // of the migration
  cluster::SessionId session{};
  MigrationRunner runner;
  std::shared_ptr<Copier> copier;
  uint64_t copiers = 0;      // a result of an earlier copier is dropped
  base::Instant next_log{};  // of client data
};

/// The map, and so the status, gets only the text of a failure.
void MigrationDriver::log_client_data(const std::string& pool, const CopierResult& result,
                                      base::Instant& next_log) const {
  const cluster::Pool* agreed = topology_.map().find_pool(pool);
  const bool is_stuck =
      agreed != nullptr && agreed->migration && !agreed->migration->progress.problem.empty();
  const base::Instant now = common::monotonic_now();
  if (result.client_data.empty() ||
      (result.end == CopierResult::End::kDone && (!is_stuck || now < next_log))) {
    return;
  }
  next_log = now + std::chrono::seconds(10);
  common::log_warn("migration has a problem",
                   {{"pool", pool}, {"why", result.text}, {"client_data", result.client_data}});
}

MigrationDriver::MigrationDriver(const MigrationDriverDependencies& dependencies, uv_loop_t* loop)
    : MigrationDriverDependencies(dependencies), timer_(loop) {}

MigrationDriver::~MigrationDriver() = default;

void MigrationDriver::on_tick(const Tick& tick) {
  constexpr std::chrono::seconds kRestoreInterval{10};
  std::erase_if(stopping_, [](const auto& copier) { return copier->has_stopped(); });
  advance();
  restore_job_.on_poll();
  if (tick.now < next_restore_ || restore_job_.is_running()) return;
  next_restore_ = tick.now + kRestoreInterval;
  restore_fences();
}

void MigrationDriver::close() {
  timer_.close();
  restore_job_.cancel();
  for (const auto& [serial, run] : runs_) end_copier(*run);
  runs_.clear();
}

bool MigrationDriver::is_running() const {
  return std::ranges::any_of(runs_,
                             [](const auto& entry) { return entry.second->runner.is_running(); });
}

void MigrationDriver::wake() {
  const bool has_work =
      !runs_.empty() || std::ranges::any_of(topology_.map().pools, [](const auto& entry) {
        return entry.second.migration.has_value();
      });
  if (has_work) mailbox_.post([this] { advance(); });
}

bool MigrationDriver::may_serve(const cluster::Pool& pool) const {
  if (membership_ == nullptr || phase_ != Phase::kServing) return false;
  const cluster::ClusterMap& map = topology_.map();
  const auto session = map.sessions.find(membership_->session());
  if (session == map.sessions.end()) return false;
  const auto member = map.members.find(session->second.member);
  const relay::PoolPlan* served = topology_.plan().pool_named(pool.spec.name);
  return member != map.members.end() && member->second.role == cluster::MemberRole::kVoter &&
         served != nullptr && !(served->migration.fence_name.empty() && served->fence_item.empty());
}

void MigrationDriver::advance() {
  if (timer_.is_closed()) return;
  const std::shared_ptr<const cluster::ClusterMap> map = topology_.shared_map();
  std::erase_if(runs_, [&](const auto& entry) {
    const auto pool = map->pools.find(entry.first);
    Run& run = *entry.second;
    const bool goes_on = pool != map->pools.end() && pool->second.migration &&
                         pool->second.migration->id == run.id && may_serve(pool->second) &&
                         membership_->session() == run.session;
    if (!goes_on) end_copier(run);
    return !goes_on;
  });
  base::Instant deadline = base::kNever;
  for (const auto& [serial, pool] : map->pools) {
    if (!pool.migration) continue;
    if (!may_serve(pool)) {
      // After a reload or at a shutdown, this proxy may still be the runner.
      if (membership_ != nullptr && membership_->session() != cluster::SessionId{} &&
          pool.migration->runner == membership_->session()) {
        membership_->request_all({giving_up(pool)});
      }
      continue;
    }
    std::shared_ptr<Run>& run = runs_[serial];
    if (run == nullptr) {
      run = std::make_shared<Run>();
      run->id = pool.migration->id;
      run->session = membership_->session();
    }
    advance(run, pool, membership_->member_status().leads);
    deadline = std::min(deadline, run->runner.deadline());
  }
  timer_.start_at(deadline, [this] { advance(); });
}

void MigrationDriver::advance(const std::shared_ptr<Run>& run, const cluster::Pool& pool,
                              bool leads) {
  const cluster::ClusterMap& map = topology_.map();
  MigrationRunner::Output output = run->runner.advance(
      {map, pool, run->session, leads,
       run->copier != nullptr ? run->copier->counts() : CopierCounts(), common::monotonic_now()});
  if (!output.failure.empty()) {
    common::log_warn("migration attempt failed",
                     {{"pool", pool.spec.name}, {"why", output.failure}});
  }
  if (output.ends_copier) end_copier(*run);
  const std::weak_ptr<Run> weak = run;
  if (output.new_copier != nullptr) {
    const auto deliver = [this, weak, number = run->copiers,
                          name = pool.spec.name](CopierResult result) {
      mailbox_.post([this, weak, number, name, done = std::move(result)] {
        const std::shared_ptr<Run> alive = weak.lock();
        if (alive == nullptr || alive->copiers != number) return;
        log_client_data(name, done, alive->next_log);
        alive->runner.on_result(done, common::monotonic_now());
        advance();
      });
    };
    run->copier =
        std::make_shared<Copier>(MigrationSite(map, pool, topology_.shared_plan(),
                                               output.new_copier, settings_, memory_.limit),
                                 deliver);
  }
  if (output.task) run->copier->start(std::move(*output.task), topology_.shared_plan());
  if (output.report) membership_->request_all({*output.report});
  if (!output.proposal) return;
  membership_->request(*output.proposal, [this, weak](const group::Outcome& outcome) {
    const std::shared_ptr<Run> alive = weak.lock();
    if (alive != nullptr) alive->runner.on_outcome(outcome, common::monotonic_now());
    wake();
  });
}

void MigrationDriver::end_copier(Run& run) {
  ++run.copiers;
  if (run.copier == nullptr) return;
  run.copier->stop();
  stopping_.push_back(std::move(run.copier));
}

void MigrationDriver::restore_fences() {
  struct Fence {
    keys::Endpoint server;
    std::string pool;
    uint64_t epoch;
    std::string item;  ///< only for memcached
  };
  std::vector<Fence> fences;
  for (const auto& [serial, pool] : topology_.map().pools) {
    if (!restores_fence(topology_.map(), pool) || !may_serve(pool) ||
        !membership_->member_status().leads)
      continue;
    const relay::PoolPlan& served = *topology_.plan().pool_named(pool.spec.name);
    for (const cluster::BackendId id : served.nodes) {
      const relay::BackendPlan& server = *topology_.plan().backends[id];
      if (server.state != cluster::BackendState::kUp) continue;
      fences.push_back({endpoint_of_node(server, std::chrono::seconds(1)),
                        served.migration.fence_name, pool.migration_fence, served.fence_item});
    }
  }
  if (fences.empty()) return;
  restore_job_.start([this, all = std::move(fences)] {
    keys::RetryPolicy once(std::nullopt,
                           {.interruption = [this] { return restore_job_.interruption(); }});
    for (const Fence& fence : all) {
      try {
        if (!fence.item.empty()) {
          if (!restore_job_.interruption()) raise_fence_item(fence.server, fence.item, fence.epoch);
          continue;
        }
        keys::Keyspace server(fence.server, once);
        const wire::RespTree score =
            server.ask(0, {"ZSCORE", std::string(redis::kMigrationFenceKey), fence.pool});
        if (score.text != std::to_string(fence.epoch))
          raise_migration_fence(server, fence.pool, fence.epoch);
      } catch (const keys::Error& error) {
        common::log_debug("fence not restored", {{"why", error.what()}});
      }
    }
  });
}

}  // namespace quorate::control
