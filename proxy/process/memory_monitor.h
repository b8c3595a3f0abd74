// MemoryMonitor: the control thread's part of max_memory (relay/shared/memory_budget.h). It sets
// the limit, notices growth that no worker has caused, and returns free memory to the kernel after
// a burst.
#pragma once

#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"
#include "proxy/control/io/component.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::process {

class MemoryMonitor final : public control::Component {
 public:
  MemoryMonitor(relay::ProcessFacts& facts, const control::Workers& workers)
      : facts_(facts), workers_(workers), budget_(facts.memory) {}

  /// Applies max_memory, at the start and after a reload. REQUIRES: facts.workers is set.
  void set_limit(uint64_t bytes);
  /// Measures the process. The workers then measure their part if the budget is tight.
  void on_tick(const control::Tick& tick) override;
  /// Like on_tick(), after a read from a peer. Measures only after many bytes.
  void on_received(size_t bytes);

 private:
  void ask_workers() const;

  const relay::ProcessFacts& facts_;
  const control::Workers& workers_;
  relay::MemoryBudget& budget_;
  size_t smallest_ = SIZE_MAX;  // the resident size without any burst
  size_t after_trim_ = 0;
  size_t unmeasured_ = 0;  // bytes from peers
  base::Instant last_trim_{};
};

}  // namespace quorate::process
