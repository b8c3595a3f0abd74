// The messages with which proxies share their stats. Any of them may be lost. An observer's bytes
// are hostile. Pure.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "consensus/cluster/observers/observer_credential.h"
#include "proxy/control/fleet/copy_progress.h"
#include "proxy/control/fleet/fleet_stats.h"

namespace quorate::control {

/// From an observer to its voter, each second. Both texts are encoded Traffic.
struct StatsReport {
  static constexpr size_t kMaxBytes = size_t{1} << 20;

  ProxyStats proxy{};
  std::string pools{};
  std::optional<std::string> details{};  ///< backends, commands and keys; else the last ones stay
};

/// The voter's reply to a report with details, if the number has changed. The more observers, the
/// rarer their details.
struct ObserverCount {
  uint32_t count = 1;
};

/// From an observer to its voter, only while somebody reads the observer's admin port.
struct StatsQuestion {
  enum class Topic : uint8_t {
    kFleet,     ///< the answer is the encoded message FleetStats, of all proxies
    kHistory,   ///< the answer is the body of /api/v1/history
    kServer,    ///< the answer is the body of /api/v1/server
    kWorkload,  ///< the answer is an encoded FleetWorkload
  };

  Topic topic{};
  std::string pool{};
  std::string backend{};

  auto operator<=>(const StatsQuestion&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct StatsAnswer {
  StatsQuestion question{};
  std::string body{};  ///< empty if the voter does not know
};

/// See control/workload/workload_gossip.h. Release 0.3.0 ignores this message.
struct WorkloadReport {
  bool is_sum = false;
  std::string workload{};  ///< an encoded FleetWorkload
};

/// See server_differences.h. A voter sends this before its answer about kFleet, so no observer
/// reads a server's settings. Release 0.3.0 ignores this message.
struct PoolDifferences {
  struct Entry {
    std::string pool{};
    std::vector<std::string> lines{};
    std::string unknown{};
  };

  std::vector<Entry> pools{};
};

/// FleetStats goes from each member to all others each second, with the member and its observers.
using StatsMessage = std::variant<StatsReport, ObserverCount, FleetStats, StatsQuestion,
                                  StatsAnswer, WorkloadReport, PoolDifferences, CopyProgress>;

std::string encode_stats(const StatsMessage& message);
std::string encode_traffic(const Traffic& traffic);
/// These two return nullopt for malformed bytes.
std::optional<StatsMessage> decode_stats(std::string_view bytes);
std::optional<Traffic> decode_traffic(std::string_view bytes);

/// Like encode_stats(), but keeps only the pools if all would be too large for Raft's links.
std::string encode_for_members(FleetStats stats);
/// Removes the pools that the map or the credential lacks from the report of a restricted observer,
/// and puts the credential into its name. Returns false if the report is malformed, or has a
/// member's name.
bool restrict_report(StatsReport& report, const cluster::ClusterMap& map,
                     const cluster::ObserverCredential& credential);
/// Leaves what a restricted observer may read: the pools of its credential without their keys, the
/// members, and the observers of its credential under their own names.
void restrict_answer(FleetStats& fleet, const cluster::ClusterMap& map,
                     const cluster::ObserverCredential& credential);

}  // namespace quorate::control
