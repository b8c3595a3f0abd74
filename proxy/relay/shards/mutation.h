// Planted faults of the replies that wait for replicas (consensus/base/mutation.h). The numbers
// continue after the faults of replication.
#pragma once

#include "proxy/quorum/mutation.h"

namespace quorate::relay {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(quorum::Mutation::kEnd),
  kReplyBeforeAck,     // M1
  kReadsDoNotWait,     // M2
  kIgnoreView,         // M4
  kIgnorePrimaryTerm,  // M5
  kSkipLostReplica,    // M6
  kOneAckIsEnough,     // M11
  kAckOfAnyRound,
  kEnd,
};

/// For the simulation of shards. The numbers lie above those of all layers.
enum class MarkerMutation : uint16_t {
  kNone = 700,
  kEarlyPing,
  kResendCutRound,
  kLostFeedCounts,
  kSkippedTerm,
  kAckOfNextTerm,
  kSkippedResync,
  kResendAfterRollback,
  kRepeatSuspect,
  kReplyBeforeNumber,
  kFailedIncrementCounts,
  kEnd,
};

/// For the settlement simulation.
enum class SettlementMutation : uint16_t {
  kNone = static_cast<uint16_t>(MarkerMutation::kEnd),
  kNoFirstMarker,
  kNoMarkerOnLentLink,
  kRefusedMarkerCounts,
  kReleaseFirstReply,
  kResendAnswered,
  kNewCommandOvertakes,
  kHeldCommandOvertakes,
  kResendLoopingScript,
  kEnd,
};

using base::mutated;

}  // namespace quorate::relay
