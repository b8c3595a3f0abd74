#include "proxy/process/memory_monitor.h"

#include <algorithm>
#include <chrono>

#include "proxy/common/heap.h"
#include "proxy/common/log.h"

namespace quorate::process {

namespace {

/// The most free memory at the end of one thread's heap. A smaller size makes the kernel clear new
/// pages for each value of a megabyte.
constexpr size_t kMaxKeptFree = 4 * limits::kMiB;
/// A process that has grown by less than this is not worth a trim.
constexpr size_t kWorthTrimming = 8 * limits::kMiB;
constexpr base::Duration kTrimPause = std::chrono::seconds(1);
/// Freeing does not show in the resident size, so a process whose size is steady is trimmed too.
constexpr base::Duration kSteadyTrimPause = std::chrono::seconds(3);
/// Peers may send max_memory divided by this between two measurements.
constexpr size_t kUnmeasuredDivisor = 64;

}  // namespace

void MemoryMonitor::set_limit(uint64_t bytes) {
  budget_.limit = bytes;
  budget_.resident = common::resident_bytes();
  smallest_ = std::min(smallest_, budget_.resident.load());  // a burst may precede the first tick
  common::limit_free_memory(
      std::clamp(bytes / 32 / facts_.workers, 128 * limits::kKiB, kMaxKeptFree));
  if (bytes < facts_.workers * limits::kMemoryPerWorker) {
    common::log_warn("max_memory is too small for so many workers, and may be exceeded",
                     {{"max_memory", bytes},
                      {"workers", facts_.workers},
                      {"needed", facts_.workers * limits::kMemoryPerWorker}});
  }
  ask_workers();  // their allowances follow the limit
}

void MemoryMonitor::on_received(size_t bytes) {
  unmeasured_ += bytes;
  if (unmeasured_ < budget_.limit / kUnmeasuredDivisor) return;
  unmeasured_ = 0;
  budget_.resident = common::resident_bytes();
  if (budget_.is_tight()) ask_workers();
}

void MemoryMonitor::on_tick(const control::Tick& tick) {
  size_t resident = common::resident_bytes();
  smallest_ = std::min(smallest_, resident);
  const bool is_steady =
      std::max(resident, after_trim_) - std::min(resident, after_trim_) < limits::kMiB;
  if (resident > smallest_ + kWorthTrimming &&
      tick.now >= last_trim_ + (is_steady ? kSteadyTrimPause : kTrimPause)) {
    common::trim_heap();
    last_trim_ = tick.now;
    resident = after_trim_ = common::resident_bytes();
  }
  budget_.resident = resident;
  if (budget_.is_tight()) ask_workers();
}

void MemoryMonitor::ask_workers() const {
  for (const auto& worker : workers_) worker->measure_memory();
}

}  // namespace quorate::process
