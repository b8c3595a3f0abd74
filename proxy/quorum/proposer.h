// Proposer: proposes one state under one version to all replicas. The state is chosen once a write
// quorum has it. The operation holds its key until then, or until the term ends. So the next write
// starts from the chosen state, never from a state that an open proposal may have replaced.
//
//   NEEDSTATE, TORN   the replica receives the whole state under the same version
//   OLD, OLDSEQ       the state is proposed again under a new version; the command is not rerun
//   request lost      the identical request is sent again; a replica applies it only once
//   STALE, nacks      the replica has certainly not accepted; if a majority is out of memory or
//                     cannot save, the client receives the servers' error
//
// A proposal that only a minority has room for would hold its key for ever, even against a delete.
// It is withdrawn instead: the state of the full majority gets a higher version, which needs no
// memory where that state is stored. Once that version is chosen, the command has certainly failed.
// Otherwise its outcome is unknown, but the key is released.
#pragma once

#include <cstdint>
#include <string_view>

#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct ProposerDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  SlotOwnership& slots_;
  ProposalSender& sender_;
  Repairer& repairer_;
  Executor& executor_;
  WriteTracker& writes_;
};

class Proposer : ProposerDependencies {
 public:
  explicit Proposer(const ProposerDependencies& dependencies)
      : ProposerDependencies(dependencies) {}

  /// `mark` is what the tombstone records (backends/redis/quorum/lock_mark.h).
  void propose_deleted(Operation& operation, Purpose purpose, std::string_view mark = {});
  /// Proposes `operation.state`.
  void propose_full(Operation& operation, Purpose purpose);
  /// Proposes the state of `base` under a new version. `behind`: replicas known to lack that state.
  void propose_rewrite(Operation& operation, const base::Version& base, ReplicaMask behind,
                       Purpose purpose);
  /// Proposes to run the planned command on the key's cached version.
  void propose_delta(Operation& operation);
  /// Proposes the state of the current proposal under a new version.
  void propose_state(Operation& operation, Purpose purpose);

  void on_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer,
                 bool certainly_not_sent);
  void on_fetch_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);
  void retry(Operation& operation);

 private:
  /// Returns true if lasting refusals leave no quorum, but a server may have kept the state.
  bool is_refused_in_doubt(const Operation& operation) const;
  /// Returns true if an OLD leads to a new version although answers are missing, which may never
  /// come. This happens only once, so that a false OLD cannot outrun a slow replica for ever.
  bool repeats_early(const Operation& operation) const;
  void begin_proposal(Operation& operation, Purpose purpose);
  void on_accepted(Operation& operation, uint8_t replica, const acceptor::Answer& answer);
  void propose_again(Operation& operation);
};

}  // namespace quorate::quorum
