// Which pools are slow, and the incidents that say so. They rest on the very numbers that the
// status shows, so it never says "All is well" above a p99 of a second. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::control {

struct Finding;
struct Situation;
struct Traffic;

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

/// Appends a finding for each slow pool of this proxy. REQUIRES: `findings` has those of the pools.
void assess_slow_pools(const Situation& situation, std::vector<Finding>& findings);
/// Appends a finding for a slow proxy that no link state tells of: its stats may be older, and a
/// cluster below version 3 has no link states. REQUIRES: `findings` has all others.
void assess_slow_proxy(const Situation& situation, std::vector<Finding>& findings);

}  // namespace quorate::control
