// MemoryBudget: max_memory, and how much of it the process uses. All threads share one budget.
//
// The *use* is the resident memory as the kernel counts it, plus the reservations. So the budget
// also sees memory that no code accounts for. A *reservation* stands for the copies that a large
// command or reply will need when it is complete.
//
//   0 ------------------------- 3/4 ----------------- 7/8 ------------------- max_memory
//                                tight                 full
//                                the clients that      a worker stands still while others shed;
//                                hold most are shed    large commands and replies are refused
//
// The room above these marks is for the growth between two measurements. memory.h says when a
// worker measures, and shedding.h chooses the clients.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "consensus/base/limits.h"
#include "consensus/base/time.h"

namespace quorate::relay {

struct MemoryBudget {
  /// The result of one worker's last look at its clients.
  struct Survey {
    std::atomic<base::Instant> time{};
    std::atomic<size_t> highest_rank{0};
    std::atomic<uint32_t> clients{0};
  };

  std::atomic<size_t> limit{SIZE_MAX / 4};  ///< max_memory in bytes
  std::atomic<size_t> resident{0};          ///< the last measurement of any thread
  std::atomic<size_t> reserved{0};
  /// Bytes of clients that are gone. Their workers free these bytes step by step.
  std::atomic<size_t> leaving{0};
  std::array<Survey, limits::kWorkers> surveys;  ///< by worker

  size_t use() const { return resident + reserved; }
  size_t tight_mark() const { return limit / 4 * 3; }
  size_t full_mark() const { return limit / 8 * 7; }
  /// Returns true for a reservation that shedding is expected to make room for.
  bool is_modest(size_t bytes) const { return bytes <= limit / 32; }
  bool is_tight() const { return use() > tight_mark(); }
  /// Reservations do not count here, because they may stand for copies that exist already.
  bool is_full() const { return resident > full_mark(); }
  /// Returns true if shedding has not helped, so that new connections must be refused.
  bool is_exhausted() const { return resident > limit / 16 * 15; }
};

}  // namespace quorate::relay
