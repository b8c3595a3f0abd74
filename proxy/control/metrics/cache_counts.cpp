#include "proxy/control/metrics/cache_counts.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <utility>

#include "proxy/control/metrics/metrics_page.h"

namespace quorate::control {

namespace {

using link::NearCacheCounters;

struct NearCacheMetric {
  const char* name;
  uint64_t NearCacheCounters::*count;
  bool is_gauge;
  const char* help;
};
constexpr auto kNearCacheMetrics = std::to_array<NearCacheMetric>({
    {"hits", &NearCacheCounters::hits, false, "Reads that the near cache has answered."},
    {"misses", &NearCacheCounters::misses, false,
     "Reads under near_cache_prefixes that went to a server."},
    {"invalidations", &NearCacheCounters::invalidations, false,
     "Entries that were dropped because their key has changed."},
    {"evictions", &NearCacheCounters::evictions, false, "Entries that were dropped to make room."},
    {"entries", &NearCacheCounters::entries, true, "Entries in the near caches of all workers."},
    {"bytes", &NearCacheCounters::bytes, true, "Memory of the near caches of all workers."},
});

/// A pool's label, and its counts.
using LabelledCounts = std::vector<std::pair<std::string, CacheCounts>>;

void render_lease_metrics(const LabelledCounts& pools, MetricsPage& page) {
  page.family("quorate_lease_waits_total", "counter",
              "Times that a GET has waited for the fill of another reader.");
  for (const auto& [label, counts] : pools) page.sample(label, counts.lease_waits);
  page.family("quorate_lease_fills_total", "counter", "Values that were set under lease_prefixes.");
  for (const auto& [label, counts] : pools) {
    for (const auto& [prefix, fills] : counts.lease_fills) {
      for (size_t i = 0; i < fills.size(); ++i) {
        page.sample(fmt::format(R"({},prefix="{}",outcome="{}")", label, escaped(prefix),
                                link::kFillOutcomeNames[i]),
                    fills[i]);
      }
    }
  }
}

void render_near_cache_metrics(const LabelledCounts& pools, MetricsPage& page) {
  for (const NearCacheMetric& metric : kNearCacheMetrics) {
    const std::string name =
        fmt::format("quorate_near_cache_{}{}", metric.name, metric.is_gauge ? "" : "_total");
    page.family(name, metric.is_gauge ? "gauge" : "counter", metric.help);
    for (const auto& [label, counts] : pools) page.sample(label, counts.near_cache.*metric.count);
  }
}

}  // namespace

link::FillCounts CacheCounts::fills_of(const std::string& prefix) const {
  const auto found = lease_fills.find(prefix);
  return found != lease_fills.end() ? found->second : link::FillCounts{};
}

CacheCounts cache_counts_of(const std::vector<relay::WorkerReport>& reports, cluster::PoolId pool) {
  CacheCounts sum;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& one : report.pools) {
      if (one.id != pool) continue;
      sum.lease_waits += one.counters.lease_waits;
      for (const auto& [prefix, fills] : one.counters.lease_fills) {
        for (size_t i = 0; i < fills.size(); ++i) sum.lease_fills[prefix][i] += fills[i];
      }
      const NearCacheCounters& more = one.counters.near_cache;
      for (const NearCacheMetric& metric : kNearCacheMetrics)
        sum.near_cache.*metric.count += more.*metric.count;
      sum.near_cache.tracking_bypasses += more.tracking_bypasses;
      sum.near_cache.tracking_refusals += more.tracking_refusals;
    }
  }
  return sum;
}

void add_cache_counts(const relay::PoolPlan& pool, const CacheCounts& counts,
                      std::optional<double> recent_hit_rate, admin::PolicyCountsReply& reply) {
  if (pool.has_leases()) {
    reply.leases = {.waits = counts.lease_waits};
    for (size_t i = 0; i < link::kFillOutcomeNames.size(); ++i) {
      uint64_t sum = 0;
      for (const auto& [prefix, fills] : counts.lease_fills) sum += fills[i];
      reply.leases->fills.emplace_back(link::kFillOutcomeNames[i], sum);
    }
  }
  if (!pool.has_near_cache()) return;
  const NearCacheCounters& cache = counts.near_cache;
  reply.near_cache = {.hits = cache.hits,
                      .misses = cache.misses,
                      .invalidations = cache.invalidations,
                      .evictions = cache.evictions,
                      .entries = cache.entries,
                      .bytes = cache.bytes};
  if (recent_hit_rate) reply.near_cache->hit_rate = std::round(*recent_hit_rate * 1e4) / 1e4;
}

std::string render_cache_metrics(const relay::ServingPlan& plan,
                                 const std::vector<relay::WorkerReport>& reports) {
  LabelledCounts with_leases;
  LabelledCounts with_near_cache;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || !pool->has_policies()) continue;
    const std::string label = fmt::format("pool=\"{}\"", escaped(pool->name));
    CacheCounts counts = cache_counts_of(reports, pool->id);
    for (const std::string& prefix : pool->policies.lease_prefixes)
      counts.lease_fills.try_emplace(prefix);
    if (pool->has_leases()) with_leases.emplace_back(label, counts);
    if (pool->has_near_cache()) with_near_cache.emplace_back(label, counts);
  }
  MetricsPage page;
  if (!with_leases.empty()) render_lease_metrics(with_leases, page);
  if (!with_near_cache.empty()) render_near_cache_metrics(with_near_cache, page);
  return page.take();
}

}  // namespace quorate::control
