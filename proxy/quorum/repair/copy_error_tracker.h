// CopyErrorTracker: interprets the errors that servers return while a replica is filled, and
// records them for the operator (copy_problems.h). A replica that lacks a key does not count as
// filled: its slot keeps moving, and later passes try again.
#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/repair/copy_problems.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct CopyErrorTrackerDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Servers& servers_;
  const SweepState& sweep_state_;
};

class CopyErrorTracker : CopyErrorTrackerDependencies {
 public:
  explicit CopyErrorTracker(const CopyErrorTrackerDependencies& dependencies)
      : CopyErrorTrackerDependencies(dependencies) {}

  /// Handles an error answer, which may be late. `error` is empty if the connection has ended.
  void note_error(const AcceptorRequest& request, std::string_view error);
  /// Records that a sweep cannot repair a key, because the replicas in `torn` lack its value.
  void note_missing_value(const Operation& operation, ReplicaMask torn);
  /// Records that a sweep has given up on a key that the replicas in `lagging` still lack.
  void note_given_up(const Operation& operation, ReplicaMask lagging);
  /// Records that a batch of copies, which began with this key, got no answer.
  void note_lost_copy(cluster::BackendSerial backend, uint16_t slot, std::string_view key);
  void note_lost_key(std::string_view key);

  void on_slot_lost(uint16_t slot) { problems_.forget_slot(slot); }
  /// Forgets the failures that the ending pass has repaired or has not met again.
  void forget_repaired();
  CopyReport report() const { return problems_.report(); }

 private:
  CopyProblems problems_;
};

}  // namespace quorate::quorum
