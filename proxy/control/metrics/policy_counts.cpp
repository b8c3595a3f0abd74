#include "proxy/control/metrics/policy_counts.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <utility>

#include "proxy/control/metrics/metrics_page.h"
#include "proxy/control/metrics/stats.h"

namespace quorate::control {

namespace {

using link::NearCacheCounters;

struct NearCacheMetric {
  const char* name;
  uint64_t NearCacheCounters::* count;
  const char* help;
};
constexpr auto kNearCacheMetrics = std::to_array<NearCacheMetric>({
    {"quorate_near_cache_hits_total", &NearCacheCounters::hits,
     "Reads that the near cache has answered."},
    {"quorate_near_cache_misses_total", &NearCacheCounters::misses,
     "Reads under near_cache_prefixes that went to a server."},
    {"quorate_near_cache_invalidations_total", &NearCacheCounters::invalidations,
     "Entries that were dropped because their key has changed."},
    {"quorate_near_cache_evictions_total", &NearCacheCounters::evictions,
     "Entries that were dropped to make room."},
    {"quorate_near_cache_entries", &NearCacheCounters::entries,
     "Entries in the near caches of all workers."},
    {"quorate_near_cache_bytes", &NearCacheCounters::bytes,
     "Memory of the near caches of all workers."},
});

/// A pool's label, and its counts.
using LabelledCounts = std::vector<std::pair<std::string, PolicyCounts>>;

void render_value_metrics(const LabelledCounts& pools, MetricsPage& page) {
  page.family("quorate_compression_input_bytes_total",
              "Bytes of the values that clients wrote under compress_prefixes.");
  for (const auto& [label, counts] : pools) page.sample(label, counts.compression_input_bytes);
  page.family("quorate_compression_output_bytes_total",
              "Bytes of the same values, as they were sent to the servers.");
  for (const auto& [label, counts] : pools) page.sample(label, counts.compression_output_bytes);
  page.family("quorate_value_decode_errors_total",
              "Stored values that could not be decompressed or decrypted.");
  for (const auto& [label, counts] : pools)
    page.samples(label, "reason", link::kDecodeErrorNames, counts.decode_errors);
}

void render_lease_metrics(const LabelledCounts& pools, MetricsPage& page) {
  page.family("quorate_lease_waits_total",
              "Times that a GET has waited for the fill of another reader.");
  for (const auto& [label, counts] : pools) page.sample(label, counts.lease_waits);
  page.family("quorate_lease_fills_total", "Values that were set under lease_prefixes.");
  for (const auto& [label, counts] : pools) {
    for (const auto& [prefix, fills] : counts.lease_fills) {
      page.samples(fmt::format(R"({},prefix="{}")", label, escaped(prefix)), "outcome",
                   link::kFillOutcomeNames, fills);
    }
  }
}

void render_near_cache_metrics(const LabelledCounts& pools, MetricsPage& page) {
  for (const NearCacheMetric& metric : kNearCacheMetrics) {
    page.family(metric.name, metric.help);
    for (const auto& [label, counts] : pools) page.sample(label, counts.near_cache.*metric.count);
  }
}

}  // namespace

link::FillCounts PolicyCounts::fills_of(const std::string& prefix) const {
  const auto found = lease_fills.find(prefix);
  return found != lease_fills.end() ? found->second : link::FillCounts{};
}

PolicyCounts policy_counts_of(const std::vector<relay::WorkerReport>& reports,
                              cluster::PoolId pool) {
  PolicyCounts sum;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& one : report.pools) {
      if (one.id != pool) continue;
      sum.compression_input_bytes += one.counters.compression_input_bytes;
      sum.compression_output_bytes += one.counters.compression_output_bytes;
      add_each(sum.decode_errors, one.counters.decode_errors);
      sum.lease_waits += one.counters.lease_waits;
      for (const auto& [prefix, fills] : one.counters.lease_fills)
        add_each(sum.lease_fills[prefix], fills);
      const NearCacheCounters& more = one.counters.near_cache;
      for (const NearCacheMetric& metric : kNearCacheMetrics)
        sum.near_cache.*metric.count += more.*metric.count;
      sum.near_cache.tracking_bypasses += more.tracking_bypasses;
      sum.near_cache.tracking_refusals += more.tracking_refusals;
    }
  }
  return sum;
}

admin::PolicyCountsReply reply_of(const relay::PoolPlan& pool, const PolicyCounts& counts,
                                  std::optional<double> recent_hit_rate) {
  admin::PolicyCountsReply reply;
  if (pool.has_codec()) {
    reply.values =
        admin::ValuesReply{counts.compression_input_bytes, counts.compression_output_bytes};
    for (size_t i = 0; i < counts.decode_errors.size(); ++i)
      reply.values->decode_errors.emplace_back(link::kDecodeErrorNames[i], counts.decode_errors[i]);
  }
  if (pool.has_leases()) {
    reply.leases = {.waits = counts.lease_waits};
    for (size_t i = 0; i < link::kFillOutcomeNames.size(); ++i) {
      uint64_t sum = 0;
      for (const auto& [prefix, fills] : counts.lease_fills) sum += fills[i];
      reply.leases->fills.emplace_back(link::kFillOutcomeNames[i], sum);
    }
  }
  if (!pool.has_near_cache()) return reply;
  const NearCacheCounters& cache = counts.near_cache;
  reply.near_cache = {.hits = cache.hits,
                      .misses = cache.misses,
                      .invalidations = cache.invalidations,
                      .evictions = cache.evictions,
                      .entries = cache.entries,
                      .bytes = cache.bytes};
  if (recent_hit_rate) reply.near_cache->hit_rate = std::round(*recent_hit_rate * 1e4) / 1e4;
  return reply;
}

std::string render_policy_metrics(const relay::ServingPlan& plan,
                                  const std::vector<relay::WorkerReport>& reports) {
  LabelledCounts with_codec;
  LabelledCounts with_leases;
  LabelledCounts with_near_cache;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || !pool->has_policies()) continue;
    const std::string label = pool_label(pool->name);
    PolicyCounts counts = policy_counts_of(reports, pool->id);
    for (const std::string& prefix : pool->policies.lease_prefixes)
      counts.lease_fills.try_emplace(prefix);
    if (pool->has_codec()) with_codec.emplace_back(label, counts);
    if (pool->has_leases()) with_leases.emplace_back(label, counts);
    if (pool->has_near_cache()) with_near_cache.emplace_back(label, counts);
  }
  MetricsPage page;
  if (!with_codec.empty()) render_value_metrics(with_codec, page);
  if (!with_leases.empty()) render_lease_metrics(with_leases, page);
  if (!with_near_cache.empty()) render_near_cache_metrics(with_near_cache, page);
  return page.take();
}

}  // namespace quorate::control
