// Planted faults of failover; see consensus/base/mutation.h.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::cluster {

/// The numbers lie above those of all layers, because only the simulation of shards plants these.
enum class ShardMutation : uint16_t {
  kNone = 500,
  kPromoteJoiningReplica,
  kInSyncWithoutView,
  kCommandWithoutCondition,
  kKeepPassword,
  kIgnoreProcess,
  kPromoteFlushedReplica,
  kRewriteViewAtOnce,
  kCommandOnNewConnection,
  kKeepSavedPassword,
  kAwaitInSameView,
  kRestartedPrimaryStays,
  kDropWithoutPrimary,
  kProtectNobody,
  kAdmitServerWithKeys,
  kKeepLimits,
  kNeverAbortSwitchover,
  kIgnoreOrigin,
  kEmptyPrimaryOpens,
  kOlderReplicaJoins,
  kIgnoreApplyErrors,
  kPartialResyncAfterErrors,
  kPromotePriorityZero,
  kReleaseWithoutFence,
  kFenceWithoutKill,
  kProxyIgnoresFence,
  kHarmlessBeforeFence,
  kFenceWithoutReplicas,
  kLiftBeforeReplicaOf,
  kOverwriteOutsideWrites,
  kIgnorePersistence,
  kFirstFileWins,
  kIgnoreSequence,
  kOldConnectionsStay,
  kInSyncBeforeFence,
  kNoFenceAfterLostMark,
  kNoResyncAfterErrors,
  kResyncWithoutPause,
  kEmptyBeforeSnapshot,
  kPreferEmptyToDiverged,
  kBelieveForgedMark,
  kIgnoreMac,
  kIgnoreClaim,
  kIgnoreGeneration,
  kIgnoreMarkOfReplica,
  kRankByMarkAlone,
  kClaimNeedsMark,
  kTrustRecoveredMap,
  kOverwriteOlderGeneration,
  kLeaveOlderMark,
  kIgnoreNewerGeneration,
  kIgnoreMinCopies,
  kStayEligible,
  kNeverReinstate,
  kEnd,
};

using base::mutated;

}  // namespace quorate::cluster
