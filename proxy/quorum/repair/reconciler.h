// Reconciler: if the replicas disagree on a key, proposes their newest state again under the
// current term. So every plan starts from a chosen state, and its reply stays true whatever happens
// to a minority.
//
// A server that has evicted keys may hold a torn copy: a meta without its value, or a value without
// its meta. TORN from a read is only a suspicion, because a read is not atomic. TORN from the
// reconciling proposal is certain. The key then continues with:
//
//   a whole copy of the newest version     if a replica has such a copy
//   the newest of the other replicas       if only a minority has the torn version
//   a tombstone                            otherwise, once every replica has answered
//
// In the last two cases the newest value is lost. The loss is counted, and the key is reported.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct ReconcilerDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  const Servers& servers_;
  CopyErrorTracker& copy_errors_;
  SuspectServers& suspects_;
  Proposer& proposer_;
};

class Reconciler : ReconcilerDependencies {
 public:
  explicit Reconciler(const ReconcilerDependencies& dependencies)
      : ReconcilerDependencies(dependencies) {}

  /// Returns true if replicas dispute a value, and a replica that can decide may still answer.
  bool awaits_tiebreaker(const Operation& operation) const;
  /// REQUIRES: the operation has read a quorum under its term.
  void reconcile(Operation& operation);

 private:
  /// Returns the mark that the new version records, or "".
  std::string mark_to_keep(const Operation& operation, uint8_t newest) const;
  /// Returns true if reconciling can go on. The torn replicas then count as blank.
  bool pass_over_torn(Operation& operation);
  void wait_for_whole_copy(Operation& operation, ReplicaMask torn);
};

}  // namespace quorate::quorum
