#include "proxy/control/metrics/recent_stats.h"

#include <algorithm>
#include <utility>

namespace quorate::control {

namespace {

template <class Reading>
TrafficCounts counts_between(const Reading& first, const Reading& last) {
  const auto growth_of = [&](uint64_t Reading::* count) {
    return last.*count - std::min(first.*count, last.*count);
  };
  auto latency = last.latency;
  latency -= first.latency;
  return TrafficCounts::within(std::chrono::duration<double>(last.time - first.time).count(),
                               growth_of(&Reading::commands), growth_of(&Reading::errors),
                               growth_of(&Reading::client_errors), latency);
}

template <class Reading>
void keep_reading(std::vector<Reading>& readings, const Reading& reading) {
  if (readings.size() > RecentStats::kRecentSteps) readings.erase(readings.begin());
  readings.push_back(reading);
}

}  // namespace

void RecentStats::on_reports(const relay::ServingPlan& plan,
                             const std::vector<relay::WorkerReport>& reports, base::Instant now) {
  read_pools(plan, reports, now);
  read_backends(plan, reports, now);
}

void RecentStats::read_pools(const relay::ServingPlan& plan,
                             const std::vector<relay::WorkerReport>& reports, base::Instant now) {
  std::vector<PoolReading> sums(plan.pools.size(), {.time = now});
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      if (pool.id >= sums.size()) continue;
      PoolReading& sum = sums[pool.id];
      sum.clients += pool.counters.clients;
      sum.commands +=
          pool.counters.commands - std::min(pool.counters.commands, pool.counters.canary_commands);
      for (size_t i = 0; i < pool.counters.failures.size(); ++i) {
        const bool is_clients = link::is_clients_own(static_cast<link::Failure>(i));
        (is_clients ? sum.client_errors : sum.errors) += pool.counters.failures[i];
      }
      sum.latency += pool.counters.latency;
    }
  }

  std::map<std::string, Pool> kept;
  for (const auto& planned : plan.pools) {
    if (planned == nullptr) continue;
    Pool& pool = kept[planned->name] = std::move(pools_[planned->name]);
    keep_reading(pool.readings, sums[planned->id]);
    if (planned->has_policies()) pool.policies = policy_counts_of(reports, planned->id);
    keep_reading(pool.near_cache_readings, pool.policies.near_cache);
  }
  pools_ = std::move(kept);
}

void RecentStats::read_backends(const relay::ServingPlan& plan,
                                const std::vector<relay::WorkerReport>& reports,
                                base::Instant now) {
  std::vector<BackendReading> sums(plan.backends.size(), {.time = now});
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Backend& backend : report.backends) {
      if (backend.id >= sums.size()) continue;
      const link::BackendCounters& counters = backend.counters;
      BackendReading& sum = sums[backend.id];
      sum.commands += counters.requests - std::min(counters.requests, counters.own_requests);
      sum.errors += counters.unavailable + counters.timed_out + counters.unknown;
      for (size_t i = 0; i < counters.error_replies.size(); ++i) {
        const auto code = static_cast<link::ErrorCode>(i);
        if (is_clients_fault(code)) sum.client_errors += counters.error_replies[i];
        if (is_servers_fault(code)) sum.errors += counters.error_replies[i];
      }
      sum.latency += counters.latency;
    }
  }
  backends_.resize(sums.size());
  for (size_t id = 0; id < sums.size(); ++id) {
    const auto& planned = plan.backends[id];
    if (planned == nullptr || planned->serial != backends_[id].serial) backends_[id] = {};
    if (planned == nullptr) continue;
    backends_[id].serial = planned->serial;
    keep_reading(backends_[id].readings, sums[id]);
  }
}

Traffic RecentStats::traffic(const relay::ServingPlan& plan) const {
  Traffic all;
  for (const auto& [name, pool] : pools_) {
    const PoolReading& last = pool.readings.back();
    TrafficCounts& recent = all.entries[{Traffic::Kind::kPool, name}];
    recent = counts_between(pool.readings.front(), last);
    recent.clients = last.clients;
  }
  for (size_t id = 0; id < std::min(backends_.size(), plan.backends.size()); ++id) {
    const auto& planned = plan.backends[id];
    const auto& [serial, readings] = backends_[id];
    if (planned == nullptr || planned->is_placeholder() || planned->serial != serial) continue;
    TrafficCounts counts = counts_between(readings.front(), readings.back());
    const auto& pool = plan.pools[planned->pool];
    if (pool == nullptr || (counts.commands == 0 && counts.errors == 0 && counts.latency.empty()))
      continue;
    all.entries[{Traffic::Kind::kBackend, pool->name, planned->name, planned->label}] =
        std::move(counts);
  }
  return all;
}

PolicyCounts RecentStats::counts_of(const std::string& pool) const {
  const auto found = pools_.find(pool);
  return found != pools_.end() ? found->second.policies : PolicyCounts();
}

std::optional<double> RecentStats::hit_rate_of(const std::string& pool) const {
  const auto found = pools_.find(pool);
  if (found == pools_.end()) return std::nullopt;
  const link::NearCacheCounters& first = found->second.near_cache_readings.front();
  const link::NearCacheCounters& last = found->second.near_cache_readings.back();
  const uint64_t hits = last.hits - std::min(first.hits, last.hits);
  const uint64_t reads = hits + last.misses - std::min(first.misses, last.misses);
  if (reads == 0) return std::nullopt;
  return static_cast<double>(hits) / static_cast<double>(reads);
}

}  // namespace quorate::control
