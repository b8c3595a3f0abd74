// Planted faults of the group; see consensus/base/mutation.h.
#pragma once

#include "consensus/cluster/mutation.h"

namespace quorate::group {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(cluster::Mutation::kEnd),
  // Evidence.
  kEjectByOneVoter,
  kEjectAfterOneFailure,
  kTrustOldEvidence,
  kTrustLateReports,
  kForgetBackoff,
  kForgetPauses,
  // Observers.
  kFeedSkipsEntries,
  kObserverSkipsGaps,
  // Requests.
  kUnknownMeansRefused,
  kForwardTwice,
  // Releases.
  kSkipUnknownChange,
  kRaiseWithoutLearners,
  kRaiseWithoutObservers,
  kRaiseOnRequest,
  kTrustSilentMembers,
  kMissDowngrade,
  kAdmitTooOld,
  kLeadThoughOutdated,
  kSendUnreadableRequest,
  kEnd,
};

using base::mutated;

}  // namespace quorate::group
