// Tombstones: the last two stages of a sweep. A replica that has the newest state of every key of a
// slot receives a GC watermark: up to that version, a blank key counts as deleted on this replica.
// The tombstones up to the watermark are then dropped there.
//
// A watermark is safe for three reasons. No earlier proposal was in flight when the scan began, so
// each version up to the watermark is chosen or never will be. Each chosen key is on at least one
// replica of any majority, and a majority has listed all its keys. The replica that receives the
// watermark was seen to have the newest state of each listed key.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class Operations;
class SlotOwnership;
class SweepState;
class SweepSchedule;

class Tombstones {
 public:
  Tombstones(const Context& context, Counters& counters, Operations& operations,
             AcceptorRequests& requests, SlotOwnership& slots, SweepSchedule& schedule,
             SweepState& sweep_state);

  void begin_pass();
  /// Records a tombstone on which the replicas agree.
  void add(const Key& key, const base::Version& version);

  /// Returns true once all watermarks are sent and answered. Otherwise sends the next watermarks.
  bool raise_watermarks();
  void on_watermark_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  /// Returns true once all tombstones are dealt with. Otherwise drops the next tombstones.
  bool drop_tombstones();
  void on_drop_answer(const acceptor::Answer* answer);

 private:
  struct Tombstone {
    uint16_t slot = 0;
    std::string key;
  };

  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  AcceptorRequests& requests_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;

  std::deque<Tombstone> found_;
  size_t found_bytes_ = 0;
  size_t next_slot_ = 0;  // an index into the slots of the pass
  size_t next_tombstone_ = 0;
  uint32_t under_way_ = 0;  // requests
};

}  // namespace quorate::quorum
