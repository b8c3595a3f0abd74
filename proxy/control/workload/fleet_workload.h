// FleetWorkload: the workloads of all pools, as one proxy knows them, and their encoded form: for
// other proxies, for the data_dir, and for GET /api/v1/workload. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/relay/workload/workload.h"

namespace quorate::control {

struct FleetWorkload {
  relay::Workloads pools{};
  uint64_t now_ms = 0;
  std::vector<std::string> gaps{};  ///< whose traffic is missing: "proxy b"

  /// Returns an empty table for an unknown pool.
  const relay::Workload& of(std::string_view pool) const;
};

std::string encode_workload(const FleetWorkload& workload);
/// Returns nullopt for malformed bytes, which may be hostile.
std::optional<FleetWorkload> decode_workload(std::string_view bytes);

}  // namespace quorate::control
