#include "proxy/control/incidents/cache_symptoms.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <utility>

#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// A cache-aside prefix has a few such fills: late ones, and those whose lease a failover has lost.
/// On a prefix that has had many since the start, one more is enough.
bool has_many_unleased(const CacheSymptoms::Fills& recent, const CacheSymptoms::Fills& ever) {
  return (recent.count >= 3 && 50 * recent.count >= recent.all) ||
         (recent.count >= 1 && 5 * ever.count >= ever.all);
}

bool has_many_short(const CacheSymptoms::Fills& recent) {
  return recent.count >= 10 && 10 * recent.count >= recent.all;
}

}  // namespace

void CacheSymptoms::on_counts(PolicyCounts counts, uint64_t now_ms) {
  constexpr size_t kMaxReadings = 64;  // in case the clock is set back
  const link::NearCacheCounters& was = readings_.back().counts.near_cache;
  const link::NearCacheCounters& is = counts.near_cache;
  if (is.hits > was.hits || elapsed_ms(tracking_client_ms_, now_ms) > kTrackingKeptMs)
    tracking_client_ms_ = 0;
  if (is.tracking_bypasses > was.tracking_bypasses) tracking_client_ms_ = now_ms;
  // A worker asks a server that has refused only every 5 s.
  if (elapsed_ms(tracking_refused_ms_, now_ms) > 3 * kTrackingKeptMs) tracking_refused_ms_ = 0;
  if (is.tracking_refusals > was.tracking_refusals) tracking_refused_ms_ = now_ms;

  // The counts of a prefix begin again if it leaves the list and comes back.
  for (Reading& reading : readings_) {
    std::erase_if(reading.counts.lease_fills,
                  [&](const auto& entry) { return !counts.lease_fills.contains(entry.first); });
  }
  readings_.push_back({now_ms, std::move(counts)});
  while (readings_.size() > kMaxReadings ||
         elapsed_ms(readings_[1].time_ms, now_ms) >= kFillWindowMs)
    readings_.pop_front();
}

std::vector<CacheSymptoms::Fills> CacheSymptoms::prefixes_with(link::FillOutcome outcome) const {
  const auto index = static_cast<size_t>(outcome);
  const auto sum = [](const link::FillCounts& counts) {
    return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
  };
  std::vector<Fills> found;
  for (const auto& [prefix, last] : readings_.back().counts.lease_fills) {
    link::FillCounts growth = readings_.front().counts.fills_of(prefix);
    for (size_t i = 0; i < growth.size(); ++i) growth[i] = last[i] - std::min(growth[i], last[i]);
    const Fills recent{prefix, growth[index], sum(growth)};
    if (outcome == link::FillOutcome::kShort
            ? has_many_short(recent)
            : has_many_unleased(recent, {prefix, last[index], sum(last)})) {
      found.push_back(recent);
    }
  }
  std::ranges::stable_sort(found, std::greater(), &Fills::count);
  return found;
}

}  // namespace quorate::control
