#include "proxy/control/metrics/traffic.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace quorate::control {

namespace {

/// No command that takes this long is left out by sampling (relay/meter.h).
constexpr uint64_t kAlwaysRecordedUs = 65'536;

template <class Histogram>
Histogram histogram_of(const TrafficCounts& counts) {
  Histogram histogram;
  for (const auto& [index, count] : counts.latency)
    histogram.buckets[std::min<size_t>(index, Histogram::kBounds)] += count;
  return histogram;
}

Stats rates_of(const TrafficCounts& counts) {
  return {.rate = counts.rate(),
          .error_rate = static_cast<double>(counts.errors) / TrafficCounts::kSeconds,
          .client_error_rate = static_cast<double>(counts.client_errors) / TrafficCounts::kSeconds};
}

bool share_a_bucket(uint64_t one_us, uint64_t other_us) {
  return link::DoublingScale::bucket_of(one_us) == link::DoublingScale::bucket_of(other_us);
}

}  // namespace

void TrafficCounts::add(const TrafficCounts& more, int sign) {
  const auto factor = static_cast<uint64_t>(sign);  // the sums wrap around
  proxies += factor * more.proxies;
  clients += factor * more.clients;
  commands += factor * more.commands;
  errors += factor * more.errors;
  client_errors += factor * more.client_errors;
  sum_us += factor * more.sum_us;
  auto place = latency.begin();
  for (const auto& [index, count] : more.latency) {
    while (place != latency.end() && place->index < index) ++place;
    if (place == latency.end() || place->index != index) place = latency.insert(place, {index, 0});
    place->count += factor * count;
  }
  std::erase_if(latency, [](const Bucket& bucket) { return bucket.count == 0; });
}

Stats TrafficCounts::stats() const {
  Stats result = rates_of(*this);
  const auto histogram = histogram_of<link::FineHistogram>(*this);
  if (histogram.count() == 0) return result;
  result.p50_us = histogram.quantile_us(0.5);
  result.p99_us = histogram.quantile_us(0.99);
  return result;
}

void Traffic::add(const Traffic& more, int sign) {
  for (const auto& [key, counts] : more.entries) {
    const auto place = entries.try_emplace(key, TrafficCounts{.proxies = 0}).first;
    place->second.add(counts, sign);
    if (place->second.proxies == 0) entries.erase(place);
  }
}

Traffic Traffic::with_top_keys(size_t count) const {
  Traffic copy;
  copy.entries.insert(entries.begin(), entries.lower_bound({Kind::kHotKey}));
  for (const Entry* pool : all(Kind::kAllKeys)) {
    for (const Kind kind : {Kind::kHotKey, Kind::kLargeKey}) {
      for (const Entry* key : top_keys(kind, pool->first.pool, count)) copy.entries.insert(*key);
    }
  }
  return copy;
}

std::vector<const Traffic::Entry*> Traffic::all(Kind kind, const std::string& pool) const {
  std::vector<const Entry*> found;
  for (auto one = entries.lower_bound({kind, pool}); one != entries.end(); ++one) {
    if (one->first.kind != kind || (!pool.empty() && one->first.pool != pool)) break;
    found.push_back(&*one);
  }
  return found;
}

std::vector<const Traffic::Entry*> Traffic::top_keys(Kind kind, const std::string& pool,
                                                     size_t count) const {
  std::vector<const Entry*> keys = all(kind, pool);
  std::ranges::stable_sort(keys, std::greater(), [kind](const Entry* key) {
    return kind == Kind::kHotKey ? key->second.commands : key->first.number;
  });
  std::set<std::string_view> names;
  std::vector<const Entry*> highest;
  for (const Entry* key : keys) {
    if (highest.size() < count && names.insert(key->first.name).second) highest.push_back(key);
  }
  return highest;
}

TrafficCounts Traffic::of(const TrafficLabel& key) const {
  const auto found = entries.find(key);
  return found != entries.end() ? found->second : TrafficCounts();
}

Stats Traffic::of_backend(const std::string& pool, const std::string& name,
                          const std::string& address) const {
  const TrafficCounts counts = of({Kind::kBackend, pool, name, address});
  const auto latency = histogram_of<link::LatencyHistogram>(counts);
  Stats stats = rates_of(counts);
  if (latency.count() == 0) return stats;
  // A backend's buckets are wide. Within their buckets, the mean is a better estimate of the
  // median, and the pool's longest command limits the p99.
  uint64_t p50_us = latency.quantile_us(0.5);
  uint64_t p99_us = latency.quantile_us(0.99);
  if (const uint64_t mean_us = counts.sum_us / latency.count(); share_a_bucket(mean_us, p50_us))
    p50_us = mean_us;
  if (p99_us > kAlwaysRecordedUs) {
    const auto longest_us =
        histogram_of<link::FineHistogram>(of({Kind::kPool, pool})).quantile_us(1);
    if (share_a_bucket(longest_us, p99_us)) p99_us = std::min(p99_us, longest_us);
  }
  stats.p50_us = p50_us;
  stats.p99_us = std::max(p50_us, p99_us);
  return stats;
}

}  // namespace quorate::control
