// FleetStats: the traffic of some proxies, and which proxies it includes. Pure.
// docs/internals/cluster.md shows how the stats travel.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/control/metrics/traffic.h"

namespace quorate::control {

/// One proxy, with all its pools together.
struct ProxyStats {
  std::string name{};  ///< two processes have one name during an upgrade
  bool is_observer = false;
  bool has_ended = false;  ///< it was stopped, so it will not be missing
  TrafficCounts counts{};  ///< without the histogram
  std::optional<uint64_t> p50_us{};
  std::optional<uint64_t> p99_us{};
  std::string slow_pool{};  ///< one of slow_pools(), or empty
};

struct MissingProxy {
  std::string name;
  std::string why;
};

struct FleetStats {
  std::vector<ProxyStats> proxies{};    ///< those in `traffic`
  std::vector<MissingProxy> missing{};  ///< those whose traffic is not known
  Traffic traffic{};
};

inline constexpr uint64_t kSlowP99Us = 1'000'000;

struct SlowPool {
  std::string pool{};
  uint64_t p99_us = 0;
  std::string backend{};  ///< the address of the slowest backend
  uint64_t backend_p99_us = 0;
};

/// Another proxy, and a pool that is slow there.
struct SlowProxy {
  std::string name;
  std::string pool;
};

/// Returns the pools whose p99, or that of one of their backends, is kSlowP99Us or more.
std::vector<SlowPool> slow_pools(const Traffic& traffic);

/// `traffic` is that of one proxy.
ProxyStats proxy_stats_of(std::string name, const Traffic& traffic);

admin::FleetReply reply_of(const FleetStats& fleet);

}  // namespace quorate::control
