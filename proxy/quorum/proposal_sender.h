// ProposalSender: sends a proposal to a replica in the form that the replica needs: the command,
// its effects, the whole state, or parts. Fetches that state from a replica that has accepted the
// proposal. Proposer and Repairer decide when.
//
// A command that depends on time or chance runs on one replica. Its answer brings the result:
//
//   the state     small keys      ─► the others store it
//   the effects   large keys      ─► the others repeat them, or lag if their length differs
//   nothing       a lost answer   ─► the others lag, and the state is fetched
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct ProposalSenderDependencies {
  const Context& context_;
  Counters& counters_;
  AcceptorRequests& requests_;
  Servers& servers_;
  LargeValueCopier& copier_;
};

class ProposalSender : ProposalSenderDependencies {
 public:
  explicit ProposalSender(const ProposalSenderDependencies& dependencies)
      : ProposalSenderDependencies(dependencies) {}

  void send(Operation& operation, uint8_t replica);
  /// Sends the whole state to lagging replicas. REQUIRES: the state is known.
  void transfer(Operation& operation, ReplicaMask lagging);

  /// Returns true if the planned command gives the same result on every replica.
  bool may_run_on_all(const Operation& operation) const;
  /// Sends the command to one replica. The other replicas count as lagging, and get its result.
  void run_on_one(Operation& operation);
  /// Stores the state or the effects, if the runner's answer has brought them. Replicas on which
  /// the command has failed now lag.
  void store_result(Operation& operation, uint8_t replica, const acceptor::Answer& answer);
  /// Sends the stored effects to the replicas that wait for the runner.
  void spread_effects(Operation& operation);
  /// Returns true if the command, which no replica has run so far, was sent to one more replica. A
  /// quorum must confirm an error, because one replica may have an old state. Replicas are tried in
  /// turn, and only while none has changed anything, so that one version never gets two states.
  bool run_elsewhere(Operation& operation);

  /// Asks one of the replicas in `from` for the proposed state.
  void fetch(Operation& operation, ReplicaMask from);
  /// Returns false if the answer to fetch() has no state. Otherwise stores the state.
  bool store_fetched(Operation& operation, uint8_t replica, const acceptor::Answer* answer);

 private:
  void send_effects(Operation& operation, uint8_t replica);
  void store_state(Operation& operation, uint8_t source, const acceptor::Answer& answer);
  /// Returns the size of the largest state that is not split into parts.
  uint64_t largest_whole() const;
  /// Returns the replica that runs a command for all, or -1 if the set is empty. Prefers replicas
  /// that answer, then untried replicas, then old releases, which cannot read newer dumps, then
  /// near ones.
  int runner_of(const Operation& operation);
  uint8_t source_of(const Operation& operation, ReplicaMask holders) const;
  /// Rewrites the dump that came from `source` if another replica runs an older release.
  void fit_state_to_replicas(Operation& operation, uint8_t source) const;
};

}  // namespace quorate::quorum
