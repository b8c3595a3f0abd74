// Sweeper: runs passes over the slots that this worker owns. After a pass, every replica that
// answers has the newest state of every key, and old tombstones are gone.
//
//   kDraining    earlier proposals end, so that all later versions are above the floor
//   kScanning    each server lists its keys; each key is checked and repaired (scanner.h)
//   kFloors      complete replicas learn that blank means deleted, up to the floor (tombstones.h)
//   kForgetting  these replicas drop the tombstones up to the floor
//
// A server's scan covers all slots, so one pass serves any number of slots.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/requests.h"

namespace quorate::quorum {

class Copier;
class CopyWatch;
class Operations;
class Scanner;
class Slots;
class SweepLedger;
class SweepSchedule;
class Tombstones;

class Sweeper {
 public:
  Sweeper(const Context& context, Output& output, Counters& counters, const Operations& operations,
          Slots& slots, SweepSchedule& schedule, SweepLedger& ledger, CopyWatch& copy_watch,
          Scanner& scanner, Tombstones& tombstones, const Copier& copier);

  void on_time();
  /// Handles the answer to a kScan, kPurge, kFloor or kForget. Ignores late answers.
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  SweepProgress progress() const;

 private:
  enum class Stage : uint8_t { kResting, kDraining, kScanning, kFloors, kForgetting };

  void begin_pass();
  void drain();
  void scan();
  void raise_floors();
  void forget();
  /// Asks the group to end the move of each slot whose new replicas have all keys.
  void report_moved_slots();

  const Context& context_;
  Output& output_;
  Counters& counters_;
  const Operations& operations_;
  Slots& slots_;
  SweepSchedule& schedule_;
  SweepLedger& ledger_;
  CopyWatch& copy_watch_;
  Scanner& scanner_;
  Tombstones& tombstones_;
  const Copier& copier_;

  Stage stage_ = Stage::kResting;
};

}  // namespace quorate::quorum
