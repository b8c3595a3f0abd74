// Planted faults of Raft and its storage; see consensus/base/mutation.h.
// tests/mutations/mutations.h describes each fault.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::raft {

enum class Mutation : uint8_t {
  kNone,
  kVoteTwice,
  kVoteForShorterLog,
  kForgetPreVote,
  kForgetStickiness,
  kForgetCheckQuorum,
  kVoteBeforePersist,
  kCampaignBeforePersist,
  kAckBeforePersist,
  kCountOwnUnpersisted,
  kCommitOldTermByCounting,
  kForgetLogMatching,
  kTruncateOnEveryAppend,
  kCommitPastWhatMatches,
  kHeartbeatCommitsUnmatched,
  kApplyUncommitted,
  kCountLearners,
  kJointByOneMajority,
  kOverlappingChanges,
  kSkipJoint,
  kStayThoughRemoved,
  kForgetNoop,
  kReadWithoutRound,
  kReadBeforeTermCommits,
  kReadNumbersRestart,
  kStepDownMeansLost,
  kSnapshotWithoutConfiguration,
  kSnapshotForgetsTail,
  kMixSnapshots,
  kAckSnapshotBeforePersist,
  kForgetPersistedAfterTruncation,
  kSkipLogSync,
  kSkipDirectorySync,
  kRenameBeforeSync,
  kIgnoreSyncFailure,
  kForgetVoteOnDisk,
  kForgetTruncationOnDisk,
  kForgetHardStateInNewSegment,
  kRemoveSegmentsTooEarly,
  kSkipChecksum,
  kKeepTornTail,
  kCutCorruption,
  kTrustUnprovenTail,
  kEnd,
};

using base::mutated;

}  // namespace quorate::raft
