// Tombstones: drops the tombstones of this worker's slots, without a scan. It learns of them from
// the owner's writes and from sweeps. Each slot collects its tombstones for a few seconds. Then one
// request to each complete replica raises the GC watermark and drops them.
//
// Up to the watermark, a blank key counts as deleted on that replica. This is safe because the
// replica has the newest state of every key up to the watermark, and each such state is chosen:
//
//   up to the last sweep's watermark    the sweep has seen that (SweepState)
//   from there to the oldest open write the replica has acknowledged every write (WriteTracker)
//
// The names are only hints: a server drops nothing but unlocked tombstones up to the watermark. A
// tombstone that is left behind is found by the sweep that makes its replica complete again.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/ring_buffer.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/bulk_list.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class Operations;
class SlotOwnership;
class SweepState;
class SweepSchedule;
class WriteTracker;

class Tombstones {
 public:
  Tombstones(const Context& context, Counters& counters, Operations& operations,
             AcceptorRequests& requests, SlotOwnership& slots, SweepSchedule& schedule,
             SweepState& sweep_state, const WriteTracker& writes);

  /// Records a tombstone that is chosen and not locked.
  void add(uint16_t slot, std::string_view key, const base::Version& version);

  void on_time();
  base::Instant next_deadline() const;
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  /// Returns the time for which a tombstone has been waiting beyond its usual delay.
  base::Duration lag() const;

 private:
  struct Queue {
    std::string entries;  // Header and name of each tombstone
    base::Instant since{};
  };
  struct Header {
    uint64_t counter = 0;  // 0 for a tombstone of an earlier term
    uint64_t size = 0;
  };
  struct Turn {
    base::Instant at{};
    uint16_t slot = 0;
  };

  /// Returns the time at which a slot that begins to wait now has its turn.
  base::Instant next_turn() const;
  void collect(uint16_t slot);
  /// Sends `keys`, whose tombstones have counters from `lowest` to `highest`.
  void drop(uint16_t slot, BulkList keys, uint64_t lowest, uint64_t highest);

  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  const WriteTracker& writes_;

  std::vector<Queue> queues_;     // by slot; empty until the first tombstone
  base::RingBuffer<Turn> turns_;  // one for each queue with entries
  size_t bytes_ = 0;
  uint32_t under_way_ = 0;  // requests
};

}  // namespace quorate::quorum
