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

#include "proxy/quorum/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {

using kit::Fault;

inline constexpr std::array kQuorumFaults = {
    // Proposals.
    Fault(quorum::Mutation::kReuseVersion, "reuse_version", "one version stands for two states"),
    Fault(quorum::Mutation::kContinueFromOldState, "continue_from_old_state",
          "continues from the old state after a proposal with unknown outcome"),
    Fault(quorum::Mutation::kAckBeforeMajority, "ack_before_majority",
          "acknowledges a write that only one replica has"),
    Fault(quorum::Mutation::kCountMissingAsAccepted, "count_missing_as_accepted",
          "counts a missing answer as accepted"),
    Fault(quorum::Mutation::kApplyAgain, "apply_again",
          "reruns a command instead of proposing its state again"),
    Fault(quorum::Mutation::kFailedThoughMissing, "failed_though_missing",
          "reports a write as failed although an answer is missing"),
    Fault(quorum::Mutation::kFailedThoughAccepted, "failed_though_accepted",
          "reports a write as failed although a replica has accepted it"),
    Fault(quorum::Mutation::kReplyWithoutConfirmation, "reply_without_confirmation",
          "replies from the cache without reading a quorum", "duels"),
    Fault(quorum::Mutation::kErrorFromOne, "error_from_one",
          "replies with the error of a single replica", "duels"),
    Fault(quorum::Mutation::kReplyFromAnyReplica, "reply_from_any_replica",
          "takes the reply from a replica that did not run the command", "forgetting"),
    Fault(quorum::Mutation::kWithdrawThoughMissing, "withdraw_though_missing",
          "withdraws a proposal that may still reach a majority"),
    Fault(quorum::Mutation::kResultOfLostAnswer, "result_of_lost_answer",
          "takes the runner's second answer, which has only the meta, for its result", "stranded"),
    // Owners.
    Fault(quorum::Mutation::kKeepCache, "keep_cache", "keeps cached states from an earlier term"),
    Fault(quorum::Mutation::kOwnerReadAny, "owner_read_any", "trusts the first answer"),
    Fault(quorum::Mutation::kOwnerReadWithoutTerm, "owner_read_without_term",
          "reads a state that an earlier owner can still change", "duels"),
    Fault(quorum::Mutation::kBumpWithoutTerm, "bump_without_term",
          "gives a proposal up and keeps its term", "stranded"),
    Fault(quorum::Mutation::kSkipInstallOfNewReplicas, "skip_install_of_new_replicas",
          "keeps its term when the replicas change", "moves"),
    Fault(quorum::Mutation::kSkipReconciliation, "skip_reconciliation",
          "builds on a state that no majority has"),
    Fault(quorum::Mutation::kServeExpired, "serve_expired", "returns expired values", "expiry"),
    Fault(quorum::Mutation::kExpireWithoutCommit, "expire_without_commit",
          "reports a key as expired without writing a tombstone", "expiry"),
    Fault(quorum::Mutation::kLeaveUnheld, "leave_unheld",
          "the recorded owner does not take back a slot that it has lost", "duels"),
    Fault(quorum::Mutation::kSkipOwnershipCheck, "skip_ownership_check",
          "an owner looks at its fences only when clients write", "duels"),
    // One bad server.
    Fault(quorum::Mutation::kBelieveAnyFence, "believe_any_fence",
          "one fence of an unknown configuration stops the owner"),
    Fault(quorum::Mutation::kBelieveAnyVersion, "believe_any_version",
          "trusts versions, watermarks and counters that no owner has issued"),
    Fault(quorum::Mutation::kTrustOneReplica, "trust_one_replica",
          "one replica's watermark deletes a value that a majority holds"),
    // Reads.
    Fault(quorum::Mutation::kMaximumOfMajority, "maximum_of_majority",
          "returns the newest state of a majority that disagrees"),
    Fault(quorum::Mutation::kReadOne, "read_one", "reads only one replica"),
    Fault(quorum::Mutation::kBlankIsOld, "blank_is_old", "a blank replica agrees with any state"),
    Fault(quorum::Mutation::kReaderIgnoresConfiguration, "reader_ignores_configuration",
          "counts replicas of another configuration", "moves"),
    Fault(quorum::Mutation::kReadOvertakesWrite, "read_overtakes_write",
          "a read does not wait for the write before it"),
    Fault(quorum::Mutation::kReadsOutOfOrder, "reads_out_of_order",
          "a later read returns an older state"),
    // Forwards.
    Fault(quorum::Mutation::kLostForwardIsFailed, "lost_forward_is_failed",
          "reports a forward without a reply as failed"),
    Fault(quorum::Mutation::kForwardAgain, "forward_again",
          "a forward without an answer is sent again"),
    Fault(quorum::Mutation::kHopTwice, "hop_twice",
          "a proxy that is not the owner passes a forward on"),
    // Joint phases.
    Fault(quorum::Mutation::kSkipJoint, "skip_joint", "asks only the old replicas", "moves"),
    // Sweeps.
    Fault(quorum::Mutation::kSkipSweep, "skip_sweep", "new replicas stay empty", "moves"),
    Fault(quorum::Mutation::kWatermarkThoughLacking, "watermark_though_lacking",
          "raises the watermark where keys are missing", "forgetting"),
    Fault(quorum::Mutation::kDropWithoutWatermark, "drop_without_watermark",
          "drops tombstones that no watermark covers", "forgetting"),
    Fault(quorum::Mutation::kWatermarkBeforeDrained, "watermark_before_drained",
          "raises the watermark over proposals that are under way", "forgetting"),
    Fault(quorum::Mutation::kEndMoveBeforeComplete, "end_move_before_complete",
          "ends a move before the new replicas have all keys", "moves"),
    // Transactions.
    Fault(quorum::Mutation::kCommitUnderAnyTerm, "commit_under_any_term",
          "a coordinator commits under a later term than that of its locks", "commits", 70),
    Fault(quorum::Mutation::kRecoverWithoutWriting, "recover_without_writing",
          "a new coordinator finds no record, and writes no tombstone", "commits", 7),
    Fault(quorum::Mutation::kRecoverWithoutRenewal, "recover_without_renewal",
          "a new coordinator finds an older record, and gives it no new version", "commits", 726),
    Fault(quorum::Mutation::kOutcomeBeforeRecovery, "outcome_before_recovery",
          "a new coordinator calls a transaction over before its recovery", "commits", 2),
    Fault(quorum::Mutation::kOutcomeByFormerCoordinator, "outcome_by_former_coordinator",
          "a former coordinator tells an outcome from its memory", "commits", 19),
    Fault(quorum::Mutation::kEndAnyLock, "end_any_lock",
          "a confirm or an unlock ends the lock of any transaction", "locks", 11),
    Fault(quorum::Mutation::kReconcileDropsLock, "reconcile_drops_lock",
          "a state that is written again loses its lock", "locks", 9),
    Fault(quorum::Mutation::kLockTakenForGranted, "lock_taken_for_granted",
          "a lock without an answer counts as taken", "locks", 13),
    Fault(quorum::Mutation::kUnknownCommitIsFailed, "unknown_commit_is_failed",
          "reports a commit with an unknown end as failed", "commits", 30),
    Fault(quorum::Mutation::kReleaseBeforeConfirmed, "release_before_confirmed",
          "deletes a record before all its keys are confirmed", "commits", 14),
    Fault(quorum::Mutation::kReadIgnoresLock, "read_ignores_lock",
          "a read returns the value of a locked key", "snapshots", 6),
    Fault(quorum::Mutation::kReadStepIgnoresLock, "read_step_ignores_lock",
          "a transaction reads a key that another one has locked", "snapshots", 54),
    Fault(quorum::Mutation::kBreakLockWithoutAsking, "break_lock_without_asking",
          "an owner ends a lock without asking the coordinator", "locks", 2),
    Fault(quorum::Mutation::kBlindWriteIgnoresLocks, "blind_write_ignores_locks",
          "a blind write does not look at the locked names", "locks", 30),
    Fault(quorum::Mutation::kLockedNamesNotKept, "locked_names_not_kept",
          "an owner does not note the names that it locks", "locks", 31),
    Fault(quorum::Mutation::kInstallIgnoresLockedNames, "install_ignores_locked_names",
          "a new owner does not learn the locked names", "locks", 30),
    Fault(quorum::Mutation::kNoSecondRead, "no_second_read",
          "keys that are read or watched get only one read", "watches", 22),
    Fault(quorum::Mutation::kSecondReadNotCompared, "second_read_not_compared",
          "the second read accepts any version", "snapshots", 2),
    Fault(quorum::Mutation::kExpireLockedKey, "expire_locked_key", "a locked key expires",
          "absences", 16),
    Fault(quorum::Mutation::kStepsWaitInQueue, "steps_wait_in_queue",
          "a confirm queues behind the commands that wait for it", "flawless", 1),
    Fault(quorum::Mutation::kPublishBeforeCommit, "publish_before_commit",
          "publishes the messages of a transaction before its commit", "commits", 3),
    // The acceptor.
    Fault(quorum::Mutation::kNoFenceCheck, "no_fence_check", "older owners may write", "duels"),
    Fault(quorum::Mutation::kNoBaseCheck, "no_base_check", "commands run on any state"),
    Fault(quorum::Mutation::kNoHighWater, "no_high_water", "late writes revive deleted keys",
          "forgetting"),
    Fault(quorum::Mutation::kNoIncarnationCheck, "no_incarnation_check",
          "a replica that lost its data still answers", "moves"),
    Fault(quorum::Mutation::kPartOfAnyVersion, "part_of_any_version",
          "a copy continues although its state has changed", "duels"),
    Fault(quorum::Mutation::kAdoptAnything, "adopt_anything",
          "a replica adopts an incomplete copy"),
    Fault(quorum::Mutation::kCopyWithoutName, "copy_without_name",
          "a locked state that arrives whole is not added to the locked names", "locks", 2),
    Fault(quorum::Mutation::kForgetLock, "forget_lock", "a locked tombstone is forgotten",
          "absences", 7),
    Fault(quorum::Mutation::kKeepHalfOfEffects, "keep_half_of_effects",
          "a replica keeps its value after an error in the middle of effects", "stranded"),
    Fault(quorum::Mutation::kEffectsOnAnyBase, "effects_on_any_base",
          "a replica repeats effects on any state of the right length", "stranded"),
    Fault(quorum::Mutation::kNoProcessCheck, "no_process_check",
          "a server that restarted with old data still answers", "restarts"),
    Fault(quorum::Mutation::kAdmitEvicting, "admit_evicting",
          "a server that evicts keys may hold replicas"),
    Fault(quorum::Mutation::kAdmitForeign, "admit_foreign",
          "a server with the data of another backend is emptied and admitted", "restarts"),
};

static_assert(kQuorumFaults.size() == static_cast<size_t>(quorum::Mutation::kEnd) -
                                          static_cast<size_t>(quorum::Mutation::kNone) - 1,
              "each one is described");

}  // namespace quorate::mutations
