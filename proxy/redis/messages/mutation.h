// Planted faults of the delivery of messages (consensus/base/mutation.h). Only this folder's .cpp
// files and the simulation ask for them, so the tests compile no other file twice.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::redis {

enum class MessageMutation : uint16_t {
  kNone = 700,
  kPrimaryIsEnough,
  kOneReplicaIsEnough,
  kJoinWithoutMarker,
  kJoinAtOtherMarker,
  kOnlyPrimaryAdvances,
  kAnyMessagesMatch,
  kPromotionDropsQueue,
  kFormerSourcesStay,
  kIgnoreMissedViews,
  kSilentGap,
  kFeedSurvivesResync,   // in the simulation's leader
  kPrimaryShowsOldView,  // in the simulation's primary
  kEnd,
};

}  // namespace quorate::redis
