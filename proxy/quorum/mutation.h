// Planted faults of quorum pools, which show that the tests would notice such bugs
// (consensus/base/mutation.h). The numbers continue after the group's faults.
#pragma once

#include "consensus/group/mutation.h"

namespace quorate::quorum {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(group::Mutation::kEnd),
  // Proposals.
  kReuseVersion,          // M1
  kContinueFromOldState,  // M7
  kAckBeforeMajority,
  kCountMissingAsAccepted,
  kApplyAgain,
  kFailedThoughMissing,
  kFailedThoughAccepted,
  kReplyWithoutConfirmation,
  kErrorFromOne,
  kReplyFromAnyReplica,
  kWithdrawThoughMissing,
  kResultOfLostAnswer,
  // Owners.
  kKeepCache,     // M8
  kOwnerReadAny,  // M11
  kOwnerReadWithoutTerm,
  kBumpWithoutTerm,
  kSkipInstallOfNewReplicas,
  kSkipReconciliation,
  kServeExpired,
  kExpireWithoutCommit,
  kLeaveUnheld,
  kSkipOwnershipCheck,
  // One bad server.
  kBelieveAnyFence,
  kBelieveAnyVersion,
  kTrustOneReplica,
  // Reads.
  kMaximumOfMajority,  // M4
  kReadOne,
  kBlankIsOld,
  kReaderIgnoresConfiguration,  // M23
  kReadOvertakesWrite,
  kReadsOutOfOrder,
  kOwnerReadPassesWrites,
  // Forwards.
  kLostForwardIsFailed,
  kForwardAgain,
  kHopTwice,
  kForwardUnderAnyTerm,
  kSettleUnderSameTerm,
  kSettleWithoutChoosing,
  kSettleByAnyTag,
  kOverwrittenIsUnapplied,
  kUnsettledIsFailed,
  // Commit groups.
  kMembersOfUnknownGroupRunAgain,
  kMemberFailsWhileGroupRuns,
  kMembersReturnOutOfOrder,
  kUnrunMemberSucceeds,
  kMemberUnderAnyTerm,
  kUntaggedIsUnapplied,
  kSettleByUnchosenRecord,
  // Joint phases.
  kSkipJoint,  // M24
  // Sweeps.
  kSkipSweep,               // M20
  kWatermarkThoughLacking,  // M5
  kDropWithoutWatermark,    // M10
  kEndMoveBeforeComplete,
  kListBeforeFence,
  kListWithoutConfirmation,
  kCopyUnchosen,
  kCopyOfLaterTerm,
  // Garbage collection.
  kWatermarkThoughMissed,
  kWatermarkOverOpenWrite,  // M12
  kDropBeforeQuorum,
  kExpireUnread,
  kExpireAtFixedPace,
  // Transactions.
  kCommitUnderAnyTerm,
  kRecoverWithoutWriting,
  kRecoverWithoutRewrite,
  kOutcomeBeforeRecovery,
  kOutcomeByFormerCoordinator,
  kEndAnyLock,
  kReconcileDropsLock,
  kLockTakenForGranted,
  kUnknownCommitIsFailed,
  kReleaseBeforeConfirmed,
  kReadIgnoresLock,
  kReadStepIgnoresLock,
  kBreakLockWithoutAsking,
  kBlindWriteIgnoresLocks,
  kLockedNamesNotKept,
  kInstallIgnoresLockedNames,
  kNoSecondRead,
  kSecondReadNotCompared,
  kExpireLockedKey,
  kStepsWaitInQueue,
  kPublishBeforeCommit,
  // Batches.
  kKeepTermsOfOldGeneration,
  kCacheTermOfOldRelease,
  kOldWriteUnchecked,
  kLoneWritesNotCounted,
  kWriteBeforeNewGeneration,
  // Byzantine pools.
  kNoMac,
  kNoMacOnTombstones,
  kMacWithoutKey,
  kMacWithoutVersion,
  kTypeNotCompared,
  kBelieveWatermarks,
  kBelieveRefusals,
  kBelieveOneStale,
  kOwnerReadsTwo,
  kDirectReadOfTwo,
  kTwoAccept,
  kNamesFromTwo,
  kMoveEndsThoughKeyFailed,
  kDropTombstonesEarly,
  kSkipRewrite,
  // The acceptor (in the simulator's model).
  kNoFenceCheck,        // M2
  kNoBaseCheck,         // M3
  kNoHighWater,         // M6
  kNoIncarnationCheck,  // M22
  kPartOfAnyVersion,
  kAdoptAnything,
  kCopyWithoutName,
  kForgetLock,
  kKeepHalfOfEffects,
  kEffectsOnAnyBase,
  kCopyOverNewer,
  kCopyBelowWatermark,
  // The servers (in the simulator's world).
  kNoProcessCheck,  // M22: a new connection does not check the server's identity
  kAdmitEvicting,
  kAdmitForeign,
  kRecoverWithMajority,
  kEnd,
};

using base::mutated;

}  // namespace quorate::quorum
