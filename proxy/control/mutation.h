// Planted faults of the decisions to empty, overwrite or fence a server; see
// consensus/base/mutation.h.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::control {

/// The numbers lie above those of all layers: only tests/mutations/control plants these.
enum class ControlMutation : uint16_t {
  kNone = 900,
  // Admission.
  kEmptyOnlyCopy,
  kTrustOldCheck,
  kEmptyIntactReplica,
  kAdmitWithoutEmptying,
  kEmptyRecoveredReplica,
  kAdmitWithoutLeading,
  kIgnoreRunId,
  kAdmitAnyProcess,
  kEmptyForeignServer,
  kIgnoreDuplicate,
  kEmptyUnmarkedDuplicate,
  kKeepEvictingReplica,
  kEmptySyncedReplica,
  kReadmitWithoutLog,
  kEmptyBeforeDismissal,
  kRewriteLostMarker,
  // Rollouts, and the repair of their fences.
  kFenceBeforeAdoption,
  kRestoreBeforeAdoption,
  kCompleteDespiteProblem,
  kReuseOldResults,
  kSkipEjectedServer,
  kTrustFaultyServer,
  kSkipLeaseWait,
  kSkipFenceRefresh,
  kRepairWithoutCommit,
  kRepairWithOldMap,
  // Decisions without a state.
  kDeleteClaimedMark,
  kRepairNewerGeneration,
  kFlushForeignCache,
  kReadBackNewPrimary,
  kOverwriteNewerLibrary,
  // Releases.
  kOverwriteNewerReplica,
  kOverwriteAfterRestart,
  kOverwriteUnmarked,
  kOverwriteOtherStream,
  kLinkToRefusedPrimary,
  kReleaseForeignServer,
  kReleaseLoadingServer,
  kReleaseUnknownState,
  kReleaseInFailover,
  kReleaseFormerPrimary,
  kReleaseDespiteProblem,
  kFinishDespiteProblem,
  kReleaseEncodedValues,
  kReleaseUnsettledShard,
  kReleaseOtherDatabase,
  // Sweeps of orphaned keys.
  kSweepWithoutOwners,
  kSweepInMigration,
  kSweepWithoutLeader,
  kSweepUnidentified,
  kSweepAlias,
  kIgnoreUnservedPool,
  kIgnoreSilentServer,
  kSweepMarkedServer,
  kSweepSwappedServer,
  kSweepKnownAlias,
  kSweepSharedServer,
  kSweepUnservedPool,
  kSweepEmptyRing,
  kSweepOtherDatabase,
  kSweepOwnKeys,
  kSweepReplica,
  kEnd,
};

using base::mutated;

}  // namespace quorate::control
