// ProposalSender: sends a proposal to a replica in the form that the replica needs: the command,
// the whole state, or parts. Fetches that state from a replica that has accepted the proposal.
// Proposer and Repairer decide when.
#pragma once

#include <cstdint>

#include "proxy/replicate/context.h"
#include "proxy/replicate/operation.h"
#include "proxy/replicate/output.h"
#include "proxy/replicate/replica_set.h"

namespace quorate::replicate {

class Copier;
class Requests;
class Servers;

class ProposalSender {
 public:
  ProposalSender(const Context& context, Counters& counters, Requests& requests, Servers& servers,
                 Copier& copier);

  void send(Operation& operation, uint8_t place);
  /// Sends the whole state to lagging replicas. REQUIRES: the state is known.
  void transfer(Operation& operation, PlaceMask lagging);

  /// Sends the command to one replica. The other replicas count as lagging, and get its state.
  void run_on_one(Operation& operation);
  /// Returns true if the command, which has failed so far, was sent to one more replica. A quorum
  /// must confirm an error, because one replica may have an old state. Replicas are tried in turn,
  /// and only while none has changed anything, so that one version never gets two states.
  bool run_elsewhere(Operation& operation);

  /// Asks one of the replicas in `from` for the proposed state.
  void fetch(Operation& operation, PlaceMask from);
  /// Returns false if the answer to fetch() has no state. Otherwise stores the state.
  bool store_fetched(Operation& operation, uint8_t place, const acceptor::Answer* answer);

 private:
  /// Returns the replica that runs a command for all, or -1 if the set is empty. Prefers replicas
  /// that answer, then untried replicas, then old releases, which cannot read newer dumps.
  int runner_of(const Operation& operation);
  uint8_t source_of(const Operation& operation, PlaceMask holders) const;
  /// Rewrites the dump that came from `source` if another replica runs an older release.
  void fit_state_to_replicas(Operation& operation, uint8_t source) const;

  const Context& context_;
  Counters& counters_;
  Requests& requests_;
  Servers& servers_;
  Copier& copier_;
};

}  // namespace quorate::replicate
