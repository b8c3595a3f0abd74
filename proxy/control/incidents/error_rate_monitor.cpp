#include "proxy/control/incidents/error_rate_monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/control/metrics/stats.h"

namespace quorate::control {

namespace {

constexpr uint64_t kLongestTimeoutMs = 10'000;

constexpr uint64_t growth(uint64_t before, uint64_t now) { return now - std::min(before, now); }

bool explains_failures(const IncidentList& incidents, const std::string& pool) {
  return std::ranges::any_of(incidents.active, [&pool](const Incident& one) {
    return one.pool == pool && one.severity == Severity::kDown &&
           one.kind != IncidentKind::kCommandsFail;
  });
}

}  // namespace

void ErrorRateMonitor::on_reports(const std::vector<relay::WorkerReport>& reports,
                                  const relay::ServingPlan& plan, const IncidentList& incidents,
                                  const FaultTargets& injected, uint64_t now_ms) {
  std::map<cluster::PoolId, PoolSums> pools;
  Backends backends;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      PoolSums& sums = pools[pool.id];
      sums.commands += pool.counters.commands;
      add_each(sums.failures, pool.counters.failures);
    }
    for (const relay::WorkerReport::Backend& backend : report.backends) {
      BackendSums& sums = backends[backend.id];
      sums.unavailable += backend.counters.unavailable;
      sums.unanswered += backend.counters.timed_out + backend.counters.unknown;
      add_each(sums.error_replies, backend.counters.error_replies);
    }
  }
  std::map<cluster::PoolId, Streak> streaks;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || explains_failures(incidents, pool->name)) continue;
    Streak& streak = streaks[pool->id] = std::move(streaks_[pool->id]);
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(pool->limits.wait_limit());
    if (extend(streak, pools_[pool->id], pools[pool->id], static_cast<uint64_t>(timeout.count()),
               now_ms)) {
      blame(streak, plan, pool->id, backends, injected);
    }
  }
  streaks_ = std::move(streaks);
  pools_ = std::move(pools);
  backends_ = std::move(backends);
}

bool ErrorRateMonitor::extend(Streak& streak, const PoolSums& before, const PoolSums& now,
                              uint64_t timeout_ms, uint64_t now_ms) {
  link::Failures kinds{};
  for (size_t i = 0; link::is_fleet_failure(static_cast<link::Failure>(i)); ++i) {
    kinds[i] = growth(before.failures[i], now.failures[i]);
  }
  const uint64_t failures = link::fleet_failures(kinds);
  const uint64_t commands = growth(before.commands, now.commands);
  // The clients of a stuck connection all fail at once, and then wait for the next timeout.
  const bool are_timeouts =
      streak.commonest == link::Failure::kTimeout || streak.commonest == link::Failure::kUnknown;
  const uint64_t quiet_ms = kQuietMs + (are_timeouts ? std::min(timeout_ms, kLongestTimeoutMs) : 0);
  if (now_ms < streak.last_ms || now_ms - streak.last_ms > quiet_ms) streak = {};
  if (failures == 0 || failures * 100 < commands) return false;
  if (streak.bad_reports == 0) streak.since_ms = now_ms;
  streak.bad_reports = std::min(streak.bad_reports + 1, kBadReports);
  streak.last_ms = now_ms;
  // A command may fail in a later report than the one that has counted its arrival.
  streak.commands = streak.commands / 2 + static_cast<double>(std::max(commands, failures));
  streak.failures = streak.failures / 2 + static_cast<double>(failures);
  streak.commonest = static_cast<link::Failure>(std::ranges::max_element(kinds) - kinds.begin());
  return true;
}

void ErrorRateMonitor::blame(Streak& streak, const relay::ServingPlan& plan, cluster::PoolId pool,
                             const Backends& backends, const FaultTargets& injected) {
  streak.backends.clear();
  bool are_injected = true;
  for (const auto& [id, now] : backends) {
    const auto* backend = id < plan.backends.size() ? plan.backends[id].get() : nullptr;
    if (backend == nullptr || backend->pool != pool || backend->is_placeholder()) continue;
    const BackendSums& before = backends_[id];
    std::string failure_text;
    if (now.unavailable > before.unavailable) failure_text = "does not take some commands";
    if (now.unanswered > before.unanswered)
      failure_text = "answers commands too late, or not at all";
    for (size_t i = 0; i < now.error_replies.size(); ++i) {
      if (now.error_replies[i] > before.error_replies[i] &&
          is_servers_fault(static_cast<link::ErrorCode>(i))) {
        failure_text = "answers with " + std::string(link::kErrorCodeNames[i]);
      }
    }
    if (failure_text.empty()) continue;
    streak.backends[id] = std::move(failure_text);
    are_injected = are_injected && (injected.backends.contains(backend->label) ||
                                    injected.partly.contains(backend->label));
  }
  streak.drill = are_injected && !streak.backends.empty() ? injected.drill : 0;
}

const ErrorRateMonitor::Streak* ErrorRateMonitor::streak_of(cluster::PoolId pool) const {
  const auto found = streaks_.find(pool);
  return found != streaks_.end() && found->second.bad_reports == kBadReports ? &found->second
                                                                             : nullptr;
}

}  // namespace quorate::control
