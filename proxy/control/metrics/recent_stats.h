// RecentStats: turns the workers' counters, read about once a second, into the traffic of the last
// five seconds. Pure.
//
// A backend costs 1.5 KiB and a pool 10 KiB. Both are forgotten when they leave the plan.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proxy/control/metrics/policy_counts.h"
#include "proxy/control/metrics/traffic.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

class RecentStats {
 public:
  static constexpr base::Duration kStep = std::chrono::seconds(1);
  static constexpr size_t kRecentSteps = 5;

  /// `reports` holds one report of each worker.
  void on_reports(const relay::ServingPlan& plan, const std::vector<relay::WorkerReport>& reports,
                  base::Instant now);

  /// Returns the pools and the backends. They have no commands until two reports have come.
  Traffic traffic(const relay::ServingPlan& plan) const;
  /// Returns the counts of the last report.
  PolicyCounts counts_of(const std::string& pool) const;
  /// Returns the near cache's share of the reads of listed keys, or nullopt without such reads.
  std::optional<double> hit_rate_of(const std::string& pool) const;
  /// Drops the stats of a pool, because a later pool with its name counts from zero.
  void forget(const std::string& pool) { pools_.erase(pool); }

 private:
  /// The counters of all workers at one time.
  template <class Histogram>
  struct Reading {
    base::Instant time{};
    uint64_t clients = 0;
    uint64_t commands = 0;
    uint64_t errors = 0;
    uint64_t client_errors = 0;
    Histogram latency;
  };
  using PoolReading = Reading<link::FineHistogram>;
  using BackendReading = Reading<link::LatencyHistogram>;

  struct Pool {
    std::vector<PoolReading> readings;  ///< the oldest first
    PolicyCounts policies;
    std::vector<link::NearCacheCounters> near_cache_readings;  ///< the oldest first
  };
  struct Backend {
    cluster::BackendSerial serial{};  ///< the id of a removed backend may be used again
    std::vector<BackendReading> readings;
  };

  void read_pools(const relay::ServingPlan& plan, const std::vector<relay::WorkerReport>& reports,
                  base::Instant now);
  void read_backends(const relay::ServingPlan& plan,
                     const std::vector<relay::WorkerReport>& reports, base::Instant now);

  std::map<std::string, Pool> pools_;
  std::vector<Backend> backends_;  ///< by BackendId
};

}  // namespace quorate::control
