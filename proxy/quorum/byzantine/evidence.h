// Evidence: accuses the servers of a byzantine pool, but only of answers that no correct server can
// give. Lag, silence and refusals are no evidence.
//
// ByzantineValidator finds wrong MACs. This class finds rollbacks in the owner's reads: a server
// shows an older state than it has acknowledged under this term. The owner keeps no record for each
// key. It knows which replicas have every write of a slot (SlotSweep::up_to_date), and the correct
// ones among them hold the same. So two of them that agree refute a third.
#pragma once

#include <string_view>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct AcceptorRequest;

struct EvidenceDependencies {
  const Context& context_;
  Servers& servers_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;
  const SweepState& sweep_state_;
  const WriteTracker& writes_;
  SuspectServers& suspects_;
};

class Evidence : EvidenceDependencies {
 public:
  explicit Evidence(const EvidenceDependencies& dependencies)
      : EvidenceDependencies(dependencies) {}

  /// Reports the server, and requests a sweep that repairs it. `what` must be a string literal.
  void accuse(cluster::BackendSerial backend, const Key& key, std::string_view what);

  /// Returns what the replicas have acknowledged so far. Call this before an owner's read begins.
  Acknowledged acknowledged_for(const Operation& operation) const;
  /// Accuses the replicas whose answers to that read are rollbacks.
  void find_rollbacks(Operation& operation);
  /// The same for an answer that arrives after the operation has gone on. `answer` is valid.
  void find_late_rollback(const Operation& operation, const AcceptorRequest& request,
                          const acceptor::Answer& answer);
};

}  // namespace quorate::quorum
