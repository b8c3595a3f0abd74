// MemoryMonitor: the control thread's part of max_memory (relay/shared/memory_budget.h). It sets
// the limit, notices growth that no worker has caused, and returns free memory to the kernel after
// a burst.
#pragma once

#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::process {

class MemoryMonitor {
 public:
  explicit MemoryMonitor(relay::ProcessFacts& facts) : facts_(facts), budget_(facts.memory) {}

  /// Applies max_memory, at the start and after a reload. REQUIRES: facts.workers is set.
  void set_limit(uint64_t bytes);
  /// Returns true if the budget is tight, so that the workers must measure. Measures the process.
  bool on_tick(base::Instant now);
  /// Like on_tick(), after a read from a peer. Measures only after many bytes.
  bool on_received(size_t bytes);

 private:
  const relay::ProcessFacts& facts_;
  relay::MemoryBudget& budget_;
  size_t smallest_ = SIZE_MAX;  // the resident size without any burst
  size_t after_trim_ = 0;
  size_t unmeasured_ = 0;  // bytes from peers
  base::Instant last_trim_{};
};

}  // namespace quorate::process
