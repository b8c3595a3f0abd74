#include "proxy/control/fleet/stats_reporter.h"

#include <algorithm>

#include "proxy/control/fleet/stats_table.h"

namespace quorate::control {

std::optional<StatsReport> StatsReporter::report(uint64_t link, const ProxyStats& proxy,
                                                 const Traffic& traffic, base::Instant now) {
  constexpr size_t kMaxSecondsBetweenDetails = 60;
  constexpr size_t kKeysOfAllObservers = 500;  // of one pool, and of one kind
  constexpr size_t kFewestKeys = 2;
  // The former voter tells the other members once a second.
  if (link_ != 0 && link != link_ && now - reported_ < kStatsExpiry + std::chrono::seconds(1))
    return std::nullopt;
  const bool is_unknown = link != link_ || now - reported_ >= kStatsExpiry;
  link_ = link;
  reported_ = now;

  const TrafficLabel first_detail{Traffic::Kind::kBackend};
  Traffic pools;
  pools.entries.insert(traffic.entries.begin(), traffic.entries.lower_bound(first_detail));
  StatsReport result{.proxy = proxy, .pools = encode_traffic(pools)};
  ++seconds_since_details_;
  if (is_unknown || seconds_since_details_ >= kMaxSecondsBetweenDetails ||
      seconds_since_details_ * kDetailBytesPerSecond >= detail_bytes_ * observers_) {
    Traffic details =
        traffic.with_top_keys(std::max(kKeysOfAllObservers / observers_, kFewestKeys));
    details.entries.erase(details.entries.begin(), details.entries.lower_bound(first_detail));
    detail_bytes_ = result.details.emplace(encode_traffic(details)).size();
    seconds_since_details_ = 0;
  }
  return result;
}

}  // namespace quorate::control
