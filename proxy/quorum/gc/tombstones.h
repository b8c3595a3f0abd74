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
// Once a quorum has the watermark, it outranks each old value. The other replicas then drop these
// tombstones too, without a watermark of their own. So a full or slow replica does not fill up.
//
// The names are only hints: a server drops nothing but unlocked tombstones up to the watermark. A
// tombstone that is left behind is found by the sweep that makes its replica complete again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/ring_buffer.h"
#include "consensus/base/time.h"
#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct TombstonesDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  const Servers& servers_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  const WriteTracker& writes_;
};

class Tombstones : TombstonesDependencies {
 public:
  explicit Tombstones(const TombstonesDependencies& dependencies)
      : TombstonesDependencies(dependencies) {}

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

  /// A list of tombstones on its way to the replicas.
  struct Drop {
    base::Version watermark;
    std::string names;  // bulks
    uint32_t count = 0;
    ReplicaMask awaited = 0;
    ReplicaMask acknowledged = 0;
    ReplicaMask incomplete = 0;  // replicas that get the list after a quorum
  };

  /// Returns the time at which a slot that begins to wait now has its turn.
  base::Instant next_turn() const;
  void enqueue(uint16_t slot, uint64_t counter, std::string_view key);
  /// Returns the highest counter that a quorum may get as its watermark now, or nullopt.
  std::optional<uint64_t> limit_of(uint16_t slot) const;
  void begin_turn();
  /// Sends the next tombstones of the slot whose turn it is.
  void continue_turn();
  void send(uint32_t id, Drop& drop, uint16_t slot, ReplicaMask replicas, bool only_drops);

  std::vector<Queue> queues_;     // by slot; empty until the first tombstone
  base::RingBuffer<Turn> turns_;  // one for each queue with entries
  Turn turn_;                     // the turn that has begun, with its entries
  std::string entries_;
  std::string_view rest_;           // of `entries_`
  size_t bytes_ = 0;                // of all queues, and of `rest_`
  std::map<uint32_t, Drop> drops_;  // by AcceptorRequest::step
  size_t drop_bytes_ = 0;
  uint32_t next_drop_ = 0;
};

}  // namespace quorate::quorum
