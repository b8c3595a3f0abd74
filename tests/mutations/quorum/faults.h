// The planted faults of quorum writes. Each entry describes the fault and names the family of
// simulated worlds that tests it (tests/simulation/quorum/profile.h).
//
// Two faults are left out, because they have no visible effect:
//  - Owning a slot as soon as one fence has the term. Each read, proposal and watermark needs its
//    own majority for exactly that term, and sets the other fences.
//  - Starting a direct read while the preceding write still runs. The read then waits for its turn
//    and starts again. read_overtakes_write removes that second safeguard too.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "proxy/quorum/mutation.h"

namespace quorate::mutations {

struct QuorumFault {
  int number;
  std::string_view name;
  std::string_view what;
  std::string_view mix;
  /// A world that has caught the fault, or 0. A change of the code can make it miss; the search
  /// through all seeds then only takes longer.
  uint64_t seed;
};

constexpr QuorumFault fault(quorum::Mutation mutation, std::string_view name, std::string_view what,
                            std::string_view mix = "any", uint64_t seed = 0) {
  return {static_cast<int>(mutation), name, what, mix, seed};
}

inline constexpr std::array kQuorumFaults = {
    // Proposals.
    fault(quorum::Mutation::kReuseVersion, "reuse_version", "one version stands for two states"),
    fault(quorum::Mutation::kContinueFromOldState, "continue_from_old_state",
          "continues from the old state after a proposal with unknown outcome"),
    fault(quorum::Mutation::kAckBeforeMajority, "ack_before_majority",
          "acknowledges a write that only one replica has"),
    fault(quorum::Mutation::kCountMissingAsAccepted, "count_missing_as_accepted",
          "counts a missing answer as accepted"),
    fault(quorum::Mutation::kApplyAgain, "apply_again",
          "reruns a command instead of proposing its state again"),
    fault(quorum::Mutation::kFailedThoughMissing, "failed_though_missing",
          "reports a write as failed although an answer is missing"),
    fault(quorum::Mutation::kFailedThoughAccepted, "failed_though_accepted",
          "reports a write as failed although a replica has accepted it"),
    fault(quorum::Mutation::kReplyWithoutConfirmation, "reply_without_confirmation",
          "replies from the cache without reading a quorum", "duels"),
    fault(quorum::Mutation::kErrorFromOne, "error_from_one",
          "replies with the error of a single replica", "duels"),
    fault(quorum::Mutation::kReplyFromAnyReplica, "reply_from_any_replica",
          "takes the reply from a replica that did not run the command", "forgetting"),
    fault(quorum::Mutation::kWithdrawThoughMissing, "withdraw_though_missing",
          "withdraws a proposal that may still reach a majority"),
    fault(quorum::Mutation::kResultOfLostAnswer, "result_of_lost_answer",
          "takes the runner's second answer, which has only the meta, for its result", "stranded"),
    // Owners.
    fault(quorum::Mutation::kKeepCache, "keep_cache", "keeps cached states from an earlier term"),
    fault(quorum::Mutation::kOwnerReadAny, "owner_read_any", "trusts the first answer"),
    fault(quorum::Mutation::kOwnerReadWithoutTerm, "owner_read_without_term",
          "reads a state that an earlier owner can still change", "duels"),
    fault(quorum::Mutation::kBumpWithoutTerm, "bump_without_term",
          "gives a proposal up and keeps its term", "stranded"),
    fault(quorum::Mutation::kSkipInstallOfNewReplicas, "skip_install_of_new_replicas",
          "keeps its term when the replicas change", "moves"),
    fault(quorum::Mutation::kSkipReconciliation, "skip_reconciliation",
          "builds on a state that no majority has"),
    fault(quorum::Mutation::kServeExpired, "serve_expired", "returns expired values", "expiry"),
    fault(quorum::Mutation::kExpireWithoutCommit, "expire_without_commit",
          "reports a key as expired without writing a tombstone", "expiry"),
    fault(quorum::Mutation::kLeaveUnheld, "leave_unheld",
          "the recorded owner does not take back a slot that it has lost", "duels"),
    fault(quorum::Mutation::kSkipOwnershipCheck, "skip_ownership_check",
          "an owner looks at its fences only when clients write", "duels"),
    // One bad server.
    fault(quorum::Mutation::kBelieveAnyFence, "believe_any_fence",
          "one fence of an unknown configuration stops the owner"),
    fault(quorum::Mutation::kBelieveAnyVersion, "believe_any_version",
          "trusts versions, watermarks and counters that no owner has issued"),
    fault(quorum::Mutation::kTrustOneReplica, "trust_one_replica",
          "one replica's watermark deletes a value that a majority holds"),
    // Reads.
    fault(quorum::Mutation::kMaximumOfMajority, "maximum_of_majority",
          "returns the newest state of a majority that disagrees"),
    fault(quorum::Mutation::kReadOne, "read_one", "reads only one replica"),
    fault(quorum::Mutation::kBlankIsOld, "blank_is_old", "a blank replica agrees with any state"),
    fault(quorum::Mutation::kReaderIgnoresConfiguration, "reader_ignores_configuration",
          "counts replicas of another configuration", "moves"),
    fault(quorum::Mutation::kReadOvertakesWrite, "read_overtakes_write",
          "a read does not wait for the write before it"),
    fault(quorum::Mutation::kReadsOutOfOrder, "reads_out_of_order",
          "a later read returns an older state"),
    // Forwards.
    fault(quorum::Mutation::kLostForwardIsFailed, "lost_forward_is_failed",
          "reports a forward without a reply as failed"),
    fault(quorum::Mutation::kForwardAgain, "forward_again",
          "a forward without an answer is sent again"),
    fault(quorum::Mutation::kHopTwice, "hop_twice",
          "a proxy that is not the owner passes a forward on"),
    // Joint phases.
    fault(quorum::Mutation::kSkipJoint, "skip_joint", "asks only the old replicas", "moves"),
    // Sweeps.
    fault(quorum::Mutation::kSkipSweep, "skip_sweep", "new replicas stay empty", "moves"),
    fault(quorum::Mutation::kWatermarkThoughLacking, "watermark_though_lacking",
          "raises the watermark where keys are missing", "forgetting"),
    fault(quorum::Mutation::kDropWithoutWatermark, "drop_without_watermark",
          "drops tombstones that no watermark covers", "forgetting"),
    fault(quorum::Mutation::kWatermarkBeforeDrained, "watermark_before_drained",
          "raises the watermark over proposals that are under way", "forgetting"),
    fault(quorum::Mutation::kEndMoveBeforeComplete, "end_move_before_complete",
          "ends a move before the new replicas have all keys", "moves"),
    // Transactions.
    fault(quorum::Mutation::kCommitUnderAnyTerm, "commit_under_any_term",
          "a coordinator commits under a later term than that of its locks", "commits", 70),
    fault(quorum::Mutation::kRecoverWithoutWriting, "recover_without_writing",
          "a new coordinator finds no record, and writes no tombstone", "commits", 7),
    fault(quorum::Mutation::kRecoverWithoutRenewal, "recover_without_renewal",
          "a new coordinator finds an older record, and gives it no new version", "commits", 726),
    fault(quorum::Mutation::kOutcomeBeforeRecovery, "outcome_before_recovery",
          "a new coordinator calls a transaction over before its recovery", "commits", 2),
    fault(quorum::Mutation::kOutcomeByFormerCoordinator, "outcome_by_former_coordinator",
          "a former coordinator tells an outcome from its memory", "commits", 19),
    fault(quorum::Mutation::kEndAnyLock, "end_any_lock",
          "a confirm or an unlock ends the lock of any transaction", "locks", 11),
    fault(quorum::Mutation::kReconcileDropsLock, "reconcile_drops_lock",
          "a state that is written again loses its lock", "locks", 9),
    fault(quorum::Mutation::kLockTakenForGranted, "lock_taken_for_granted",
          "a lock without an answer counts as taken", "locks", 13),
    fault(quorum::Mutation::kUnknownCommitIsFailed, "unknown_commit_is_failed",
          "reports a commit with an unknown end as failed", "commits", 30),
    fault(quorum::Mutation::kReleaseBeforeConfirmed, "release_before_confirmed",
          "deletes a record before all its keys are confirmed", "commits", 14),
    fault(quorum::Mutation::kReadIgnoresLock, "read_ignores_lock",
          "a read returns the value of a locked key", "snapshots", 6),
    fault(quorum::Mutation::kReadStepIgnoresLock, "read_step_ignores_lock",
          "a transaction reads a key that another one has locked", "snapshots", 54),
    fault(quorum::Mutation::kBreakLockWithoutAsking, "break_lock_without_asking",
          "an owner ends a lock without asking the coordinator", "locks", 2),
    fault(quorum::Mutation::kBlindWriteIgnoresLocks, "blind_write_ignores_locks",
          "a blind write does not look at the locked names", "locks", 30),
    fault(quorum::Mutation::kLockedNamesNotKept, "locked_names_not_kept",
          "an owner does not note the names that it locks", "locks", 31),
    fault(quorum::Mutation::kInstallIgnoresLockedNames, "install_ignores_locked_names",
          "a new owner does not learn the locked names", "locks", 30),
    fault(quorum::Mutation::kNoSecondRead, "no_second_read",
          "keys that are read or watched get only one read", "watches", 22),
    fault(quorum::Mutation::kSecondReadNotCompared, "second_read_not_compared",
          "the second read accepts any version", "snapshots", 2),
    fault(quorum::Mutation::kExpireLockedKey, "expire_locked_key", "a locked key expires",
          "absences", 16),
    fault(quorum::Mutation::kStepsWaitInQueue, "steps_wait_in_queue",
          "a confirm queues behind the commands that wait for it", "flawless", 1),
    fault(quorum::Mutation::kPublishBeforeCommit, "publish_before_commit",
          "publishes the messages of a transaction before its commit", "commits", 3),
    // The acceptor.
    fault(quorum::Mutation::kNoFenceCheck, "no_fence_check", "older owners may write", "duels"),
    fault(quorum::Mutation::kNoBaseCheck, "no_base_check", "commands run on any state"),
    fault(quorum::Mutation::kNoHighWater, "no_high_water", "late writes revive deleted keys",
          "forgetting"),
    fault(quorum::Mutation::kNoIncarnationCheck, "no_incarnation_check",
          "a replica that lost its data still answers", "moves"),
    fault(quorum::Mutation::kPartOfAnyVersion, "part_of_any_version",
          "a copy continues although its state has changed", "duels"),
    fault(quorum::Mutation::kAdoptAnything, "adopt_anything",
          "a replica adopts an incomplete copy"),
    fault(quorum::Mutation::kCopyWithoutName, "copy_without_name",
          "a locked state that arrives whole is not added to the locked names", "locks", 2),
    fault(quorum::Mutation::kForgetLock, "forget_lock", "a locked tombstone is forgotten",
          "absences", 7),
    fault(quorum::Mutation::kKeepHalfOfEffects, "keep_half_of_effects",
          "a replica keeps its value after an error in the middle of effects", "stranded"),
    fault(quorum::Mutation::kEffectsOnAnyBase, "effects_on_any_base",
          "a replica repeats effects on any state of the right length", "stranded"),
    fault(quorum::Mutation::kNoProcessCheck, "no_process_check",
          "a server that restarted with old data still answers", "restarts"),
    fault(quorum::Mutation::kAdmitEvicting, "admit_evicting",
          "a server that evicts keys may hold replicas"),
    fault(quorum::Mutation::kAdmitForeign, "admit_foreign",
          "a server with the data of another backend is emptied and admitted", "restarts"),
};

static_assert(kQuorumFaults.size() == static_cast<size_t>(quorum::Mutation::kEnd) -
                                          static_cast<size_t>(quorum::Mutation::kNone) - 1,
              "each one is described");

}  // namespace quorate::mutations
