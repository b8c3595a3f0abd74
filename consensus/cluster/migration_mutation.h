// Planted faults of migrations; see consensus/base/mutation.h.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::cluster {

/// The numbers lie above those of all layers: only the simulation of migrations plants these.
enum class MigrationMutation : uint16_t {
  kNone = 300,
  kIgnoreEpoch,
  kIgnoreView,
  kSpareLateProxies,
  kSpareOldRunners,
  kHandshakeIgnoresFence,
  kKillBeforeFence,
  kLastRoundBeforeFence,
  kKeepOldCopies,
  kFeedAfterScan,
  kForgetReplicas,
  kCleanAfterRestart,
  kEndWithoutView,
  kDeleteStayingKeys,
  kNoSaveBeforePause,
  kNoSaveBeforeCleanup,
  kSaveOnlyPrimaries,
  kAnyCutoverEpoch,
  kHideLoss,
  kEnd,
};

using base::mutated;

}  // namespace quorate::cluster
