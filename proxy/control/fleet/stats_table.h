// StatsTable: the newest stats of a member's observers and of the other members, and their sum.
// Pure.
//
// A proxy is either in the sum or named as missing. The sum of the observers is kept up to date
// with each report, so no step has to add hundreds of reports.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/fleet/stats_messages.h"

namespace quorate::control {

/// Stats that are this old count no more.
inline constexpr base::Duration kStatsExpiry = std::chrono::seconds(3);

class StatsTable {
 public:
  /// The map forgets a silent observer within seconds. It is named as missing for this long.
  static constexpr base::Duration kObserverMissingFor = std::chrono::minutes(10);

  /// Ignores a report that is malformed or finds no room, and a first one without details.
  /// Observers are kept by their `link`, because one may claim the name of another.
  void on_report(uint64_t link, StatsReport report, base::Instant now);
  void on_member(const std::string& name, FleetStats stats, base::Instant now);
  void expire(base::Instant now);
  size_t observers() const { return observers_.size(); }
  /// Returns the number of observers, unless the one at `link` has been told a similar number.
  std::optional<ObserverCount> take_count_for(uint64_t link);

  /// Returns `own` together with this member's observers.
  FleetStats with_observers(FleetStats own) const;
  /// Returns `own` together with the other members, and names all proxies that are missing.
  FleetStats with_members(FleetStats own, const cluster::ClusterMap& map, base::Instant now);

 private:
  static constexpr size_t kMaxReportBytes = size_t{32} << 20;  ///< of all observers together
  static constexpr size_t kMaxEntries = size_t{1} << 15;

  struct Observer {
    base::Instant heard{};
    ProxyStats proxy;
    std::string pools;  ///< these two stay encoded, which takes a third of the memory
    std::string details;
    size_t told_count = 0;
  };
  struct Member {
    base::Instant heard{};
    FleetStats stats;
  };

  bool replace(std::string& kept, std::string bytes);
  void take_out(std::string& kept);
  void name_missing(FleetStats& fleet, const cluster::ClusterMap& map, base::Instant now);

  std::map<uint64_t, Observer> observers_;
  Traffic sum_;  ///< of `observers_`
  size_t report_bytes_ = 0;
  std::map<std::string, Member> members_;
  std::map<std::string, base::Instant> last_counted_;  ///< the observers of all members
};

}  // namespace quorate::control
