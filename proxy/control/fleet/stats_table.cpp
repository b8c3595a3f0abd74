#include "proxy/control/fleet/stats_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proxy/control/metrics/top.h"

namespace quorate::control {

void StatsTable::on_report(uint64_t link, StatsReport report, base::Instant now) {
  if (!observers_.contains(link) && (!report.details || observers_.size() >= cluster::kMaxSessions))
    return;
  Observer& observer = observers_[link];
  observer.heard = now;
  observer.proxy = std::move(report.proxy);
  observer.proxy.is_observer = true;
  if (replace(observer.pools, std::move(report.pools)) &&
      (!report.details || replace(observer.details, std::move(*report.details)))) {
    return;
  }
  take_out(observer.pools);
  take_out(observer.details);
  observers_.erase(link);
}

/// Returns false if `bytes` were not added to the sum.
bool StatsTable::replace(std::string& kept, std::string bytes) {
  if (!kept.empty() && kept == bytes) return true;
  take_out(kept);
  const auto traffic = decode_traffic(bytes);
  if (!traffic || report_bytes_ + bytes.size() > kMaxReportBytes ||
      sum_.entries.size() + traffic->entries.size() > kMaxEntries ||
      std::ranges::any_of(traffic->entries,
                          [](const auto& one) { return one.second.proxies != 1; })) {
    return false;
  }
  sum_.add(*traffic);
  report_bytes_ += bytes.size();
  kept = std::move(bytes);
  return true;
}

void StatsTable::take_out(std::string& kept) {
  report_bytes_ -= kept.size();
  if (const auto traffic = decode_traffic(std::exchange(kept, {}))) sum_.add(*traffic, -1);
}

std::optional<ObserverCount> StatsTable::take_count_for(uint64_t link) {
  const size_t count = std::max<size_t>(observers_.size(), 1);
  const auto found = observers_.find(link);
  // Small changes do not matter, and each answer wakes the observer.
  if (found != observers_.end()) {
    size_t& told = found->second.told_count;
    if (told * 4 < count * 5 && count * 4 < told * 5) return std::nullopt;
    told = count;
  }
  return ObserverCount{static_cast<uint32_t>(count)};
}

void StatsTable::on_member(const std::string& name, FleetStats stats, base::Instant now) {
  if (members_.size() < cluster::kMaxMembersInMap) members_[name] = {now, std::move(stats)};
}

void StatsTable::expire(base::Instant now) {
  const auto is_old = [now](const auto& one) { return now - one.second.heard >= kStatsExpiry; };
  for (auto& observer : observers_) {
    if (!is_old(observer)) continue;
    take_out(observer.second.pools);
    take_out(observer.second.details);
  }
  std::erase_if(observers_, is_old);
  std::erase_if(members_, is_old);
  std::erase_if(last_counted_,
                [now](const auto& one) { return now - one.second >= kObserverMissingFor; });
}

FleetStats StatsTable::with_observers(FleetStats own) const {
  for (const auto& [link, observer] : observers_) own.proxies.push_back(observer.proxy);
  own.traffic.add(sum_.with_top_keys(Top::kShownKeys));
  return own;
}

FleetStats StatsTable::with_members(FleetStats own, const cluster::ClusterMap& map,
                                    base::Instant now) {
  for (const auto& [name, member] : members_) {
    std::ranges::copy(member.stats.proxies, std::back_inserter(own.proxies));
    std::ranges::copy(member.stats.missing, std::back_inserter(own.missing));
    own.traffic.add(member.stats.traffic);
  }
  std::ranges::sort(own.proxies, {}, &ProxyStats::name);
  name_missing(own, map, now);
  return own;
}

void StatsTable::name_missing(FleetStats& fleet, const cluster::ClusterMap& map,
                              base::Instant now) {
  std::map<std::string, std::string> reasons;
  for (const auto& [name, why] : fleet.missing) reasons[name] = why;
  const auto expect = [&reasons](const std::string& name) {
    if (!name.empty()) reasons.try_emplace(name, "no stats arrive");
  };
  // A founder that has never run has only its address.
  for (const auto& [id, one] : map.members) expect(one.name.empty() ? one.address : one.name);
  for (const auto& [id, session] : map.sessions) expect(cluster::qualified_name(session));
  for (const auto& [name, when] : last_counted_) expect(name);
  for (const ProxyStats& proxy : fleet.proxies) {
    reasons.erase(proxy.name);
    last_counted_.erase(proxy.name);
    if (proxy.is_observer && !proxy.has_ended && last_counted_.size() < cluster::kMaxSessions)
      last_counted_[proxy.name] = now;
  }
  fleet.missing.clear();
  for (const auto& [name, why] : reasons) fleet.missing.push_back({name, why});
}

}  // namespace quorate::control
