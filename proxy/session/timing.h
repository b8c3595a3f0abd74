// Timing: a session's share of the measurement of latencies. relay::Meter explains the method.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "backends/link/counters.h"
#include "consensus/base/ring_buffer.h"
#include "consensus/base/slab.h"
#include "consensus/base/time.h"

namespace quorate::session {

/// One command whose latency is being measured.
struct Stopwatch {
  base::Instant since{};
  base::SlabId sample{};  ///< the command's name and key, if they are kept
  uint32_t slot = 0;
  uint16_t weight = 0;  ///< the commands that it stands for; 0 if only a drill's recorder counts it
  /// nullopt while the command is being dispatched.
  std::optional<link::CommandClass> command_class;
  std::optional<link::Failure> failure;
};

using Stopwatches = base::RingBuffer<Stopwatch>;

struct Timing {
  base::Instant since{};  ///< the arrival of the newest commands
  base::Instant due{};    ///< a reply before this time needs no attention
  /// The arrival of the command in `older_slot`, which was still open when newer commands came.
  base::Instant older_since = base::kNever;
  base::Instant last_pause{};                ///< when a pause was last recorded
  std::unique_ptr<Stopwatches> stopwatches;  ///< by slot; nullptr if there are none
  uint32_t older_slot = UINT32_MAX;
  bool is_held = false;  ///< the next command waits for the proxy, and its time runs
};

}  // namespace quorate::session
