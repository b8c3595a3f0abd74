#include "proxy/control/metrics/recent_stats.h"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

namespace quorate::control {

namespace {

template <class Reading>
auto latency_between(const Reading& first, const Reading& last) {
  auto latency = last.latency;
  latency -= first.latency;
  return latency;
}

template <class Reading>
Stats stats_between(const Reading& first, const Reading& last) {
  const double seconds = std::chrono::duration<double>(last.time - first.time).count();
  if (seconds <= 0) return {};
  const auto rate_of = [&](uint64_t Reading::*count) {
    return static_cast<double>(last.*count - std::min(first.*count, last.*count)) / seconds;
  };
  Stats stats{.rate = rate_of(&Reading::commands),
              .error_rate = rate_of(&Reading::errors),
              .client_error_rate = rate_of(&Reading::client_errors)};
  stats.set_latency(latency_between(first, last));
  return stats;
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
      sum.commands += pool.counters.commands;
      for (size_t i = 0; i < pool.counters.failures.size(); ++i) {
        const bool is_clients = link::is_clients_own(static_cast<link::Failure>(i));
        (is_clients ? sum.client_errors : sum.errors) += pool.counters.failures[i];
      }
      sum.latency += pool.counters.latency;
    }
  }

  // Late reports fill several steps with their average, so that the steps stay on the clock.
  const base::Instant end = history_end_.value_or(now);
  const int64_t steps = (now - end + kStep / 2) / kStep;
  history_end_ = end + steps * kStep;

  std::map<std::string, Pool> kept;
  for (const auto& planned : plan.pools) {
    if (planned == nullptr) continue;
    Pool& pool = kept[planned->name] = std::move(pools_[planned->name]);
    const PoolReading& reading = sums[planned->id];
    if (!pool.readings.empty()) {
      const Stats step = stats_between(pool.readings.back(), reading);
      pool.history.insert(pool.history.end(), std::min(static_cast<size_t>(steps), kHistorySteps),
                          {step.rate, step.error_rate, step.p99_us});
      while (pool.history.size() > kHistorySteps) pool.history.pop_front();
    }
    keep_reading(pool.readings, reading);
    if (planned->has_codec()) pool.values = value_counts_of(reports, planned->id);
    if (planned->has_policies()) pool.caches = cache_counts_of(reports, planned->id);
    keep_reading(pool.near_cache_readings, pool.caches.near_cache);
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
      sum.commands += counters.requests;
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

Stats RecentStats::of_pool(const std::string& name) const {
  const auto pool = pools_.find(name);
  if (pool == pools_.end()) return {};
  return stats_between(pool->second.readings.front(), pool->second.readings.back());
}

ValueCounts RecentStats::values_of(const std::string& pool) const {
  const auto found = pools_.find(pool);
  return found != pools_.end() ? found->second.values : ValueCounts();
}

CacheCounts RecentStats::cache_counts_of_pool(const std::string& pool) const {
  const auto found = pools_.find(pool);
  return found != pools_.end() ? found->second.caches : CacheCounts();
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

Stats RecentStats::of_backend(const relay::BackendPlan& backend) const {
  if (backend.id >= backends_.size() || backends_[backend.id].serial != backend.serial) return {};
  const std::vector<BackendReading>& readings = backends_[backend.id].readings;
  if (readings.empty()) return {};
  Stats stats = stats_between(readings.front(), readings.back());
  if (!stats.p50_us || !stats.p99_us) return stats;
  // A backend's buckets are wide. Within the median's bucket, the mean is the better estimate.
  const link::LatencyHistogram latency = latency_between(readings.front(), readings.back());
  const uint64_t mean_us = latency.sum_us / latency.count();
  if (link::DoublingScale::bucket_of(mean_us) == link::DoublingScale::bucket_of(*stats.p50_us)) {
    stats.p50_us = mean_us;
    stats.p99_us = std::max(*stats.p99_us, mean_us);
  }
  return stats;
}

std::string RecentStats::history_json(base::Instant now, uint64_t now_ms) const {
  using Json = nlohmann::ordered_json;
  using std::chrono::milliseconds;
  const auto age = std::chrono::floor<milliseconds>(now - history_end_.value_or(now));
  Json json = {{"step_ms", std::chrono::floor<milliseconds>(kStep).count()},
               {"end_ms", static_cast<int64_t>(now_ms) - age.count()},
               {"pools", Json::object()}};
  for (const auto& [name, pool] : pools_) {
    Json requests = Json::array();
    Json errors = Json::array();
    Json p99_us = Json::array();
    for (const Point& point : pool.history) {
      requests.push_back(rounded_rate(point.rate));
      errors.push_back(rounded_rate(point.error_rate));
      p99_us.push_back(point.p99_us ? Json(*point.p99_us) : Json());
    }
    json["pools"][name] = {{"requests", std::move(requests)},
                           {"errors", std::move(errors)},
                           {"p99_us", std::move(p99_us)}};
  }
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::control
