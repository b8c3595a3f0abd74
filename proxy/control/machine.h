// Machine: the memory and the cores that this process may use, and the defaults of `max_memory` and
// `workers` that follow from them. In a container, the cgroup's limits apply instead of the node's
// size. Both versions of cgroups are read, with the limits of all visible ancestors.
//
// Pure: the caller supplies the text of the files. Source: the kernel's admin-guide/cgroup-v2.rst,
// cgroup-v1/memory.rst and scheduler/sched-bwc.rst.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace quorate::control {

struct Machine {
  uint64_t memory = 0;  ///< bytes of RAM
  uint32_t cores = 1;   ///< cores that the process may run on
  std::optional<uint64_t> cgroup_memory{};
  std::optional<uint32_t> cgroup_cores{};  ///< the CPU quota, rounded up

  /// Returns three quarters of the cgroup's memory, because the kernel's socket buffers count there
  /// too. Without such a limit, returns a quarter of the RAM: a sidecar shares its machine.
  uint64_t default_max_memory() const;
  /// Returns one worker for each core within the quota, and at most as many as `max_memory` has
  /// room for.
  uint32_t default_workers(uint64_t max_memory) const;
};

/// Resource usage of the whole process.
struct ProcessUsage {
  double cpu_seconds = 0;
  double start_time_seconds = 0;
  double clock_skew_seconds = 0;
  uint64_t resident_bytes = 0;
  uint64_t reserved_bytes = 0;  ///< see relay/shared/memory_budget.h
  uint64_t max_memory = 0;
  uint64_t open_descriptors = 0;
  uint64_t max_descriptors = 0;
};

/// Returns the text of the file, or an empty string if it cannot be read.
using ReadFile = std::function<std::string(const std::string& path)>;

/// Sets the machine's cgroup limits, from /proc/self/cgroup, /proc/self/mountinfo and the files
/// that they lead to.
void read_cgroup_limits(Machine& machine, const ReadFile& read);

}  // namespace quorate::control
