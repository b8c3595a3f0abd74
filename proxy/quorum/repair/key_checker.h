// KeyChecker: checks one key for a sweep. The check is an operation of its own, and queues with the
// clients' commands. All replicas are read under the owner's term. If they differ, the newest state
// is proposed to all of them. A replica that does not answer counts as lacking until a later pass.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class Copier;
class CopyWatch;
class LockWaits;
class Operations;
class Proposer;
class Reconciler;
class Router;
class Scanner;
class Servers;
class Slots;
class SweepLedger;
class SweepSchedule;
class Timers;
class Tombstones;

class KeyChecker {
 public:
  KeyChecker(const Context& context, Counters& counters, Operations& operations, Timers& timers,
             const Servers& servers, const Slots& slots, Router& router, SweepSchedule& schedule,
             const SweepLedger& ledger, Scanner& scanner, Tombstones& tombstones,
             const Copier& copier, Proposer& proposer, Reconciler& reconciler,
             LockWaits& lock_waits, CopyWatch& copy_watch);

  void start(Operation& operation);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);

 private:
  void conclude(Operation& operation, uint8_t newest, PlaceMask in_sync);

  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  const Servers& servers_;
  const Slots& slots_;
  Router& router_;
  SweepSchedule& schedule_;
  const SweepLedger& ledger_;
  Scanner& scanner_;
  Tombstones& tombstones_;
  const Copier& copier_;
  Proposer& proposer_;
  Reconciler& reconciler_;
  LockWaits& lock_waits_;
  CopyWatch& copy_watch_;
};

}  // namespace quorate::quorum
