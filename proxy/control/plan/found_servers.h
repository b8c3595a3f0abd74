// FoundServers: the servers of a pool with discovery. Discovery (discovery/discovery.h) finds them,
// and PlanBuilder puts them into the plan.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::control {

struct ServerAddress {
  std::string host;
  uint16_t port = 0;

  std::string text() const {
    const bool v6 = host.contains(':');
    return (v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
  }
  auto operator<=>(const ServerAddress&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct SlotRange {
  uint16_t first = 0;
  uint16_t last = 0;                                   ///< inclusive
  auto operator<=>(const SlotRange&) const = default;  // NOLINT(modernize-use-nullptr)
};

struct FoundPrimary {
  ServerAddress address;
  std::vector<ServerAddress> replicas;
  std::vector<SlotRange> slots;                           ///< empty with sentinels
  auto operator<=>(const FoundPrimary&) const = default;  // NOLINT(modernize-use-nullptr)
};

/// All lists are sorted, so that equal results compare equal. Primaries without slots come last.
struct FoundServers {
  std::vector<FoundPrimary> primaries;
  bool operator==(const FoundServers&) const = default;
};

}  // namespace quorate::control
