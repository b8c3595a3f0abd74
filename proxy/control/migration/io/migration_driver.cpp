#include "proxy/control/migration/io/migration_driver.h"

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/control/migration/io/copier.h"
#include "proxy/control/migration/migration_runner.h"

namespace quorate::control {

struct MigrationDriver::Run {
  uint64_t id = 0;  // of the migration
  cluster::SessionId session{};
  MigrationRunner runner;
  std::shared_ptr<Copier> copier;
  uint64_t copiers = 0;      // a result of an earlier copier is dropped
  base::Instant next_log{};  // of client data
};

/// The map, and so the status, gets only the text of a result.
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
         served != nullptr && !served->migration.fence_name.empty();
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
                        served.migration.fence_name, pool.migration_fence});
    }
  }
  if (fences.empty()) return;
  restore_job_.start([this, all = std::move(fences)] {
    keys::RetryPolicy once(std::nullopt,
                           {.interruption = [this] { return restore_job_.interruption(); }});
    for (const Fence& fence : all) {
      try {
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
