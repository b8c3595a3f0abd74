// Scene: the state of the playground at one moment. The screen shows a scene, and the keys choose
// their victims from it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/admin/states.h"
#include "proxy/drill/canary/canary_results.h"

namespace quorate::cli::playground {

inline constexpr size_t kZones = 3;
/// The keys of the cache-aside load, in the pool "cache".
inline constexpr std::string_view kPlainPrefix = "plain:";
inline constexpr std::string_view kLeasedPrefix = "leased:";

/// A proxy, or a server of the quorum pool.
struct Instance {
  bool is_proxy = false;
  std::string name;  ///< "a", or "3"
  size_t zone = 0;   ///< below kZones
  bool runs = true;
  bool is_in_service = true;  ///< a server is in use; a proxy has a leader
  bool is_leader = false;
  bool is_cut_off = false;

  bool is_well() const { return runs && is_in_service && !is_cut_off; }
  std::string title() const { return (is_proxy ? "proxy " : "server ") + name; }
};

/// What the cache-aside load has counted on one prefix.
struct CacheCounts {
  uint64_t reads = 0;
  uint64_t stale_reads = 0;
  uint64_t queries = 0;  ///< of the database
  uint64_t errors = 0;
};

struct LeaseComparison {
  CacheCounts plain;
  CacheCounts leased;
};

struct Scene {
  std::vector<Instance> instances;              ///< in the order of LocalCluster::processes()
  std::string headline;                         ///< the first line of `quorate status`
  common::OpenEnum<admin::ServiceState> state;  ///< empty if no proxy answers
  bool is_healthy = false;                      ///< every key of the quorum pool has all its copies
  bool has_drill = false;
  drill::CanaryResults load;
  std::optional<LeaseComparison> leases;  ///< set while the cache-aside load runs
};

inline std::string zone_name(size_t zone) { return "z" + std::to_string(zone + 1); }

}  // namespace quorate::cli::playground
