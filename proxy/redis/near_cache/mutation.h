// Planted faults of the near cache (consensus/base/mutation.h). Only this folder's .cpp files ask
// for them, so the tests compile no other file twice.
#pragma once

#include <cstdint>

#include "consensus/base/mutation.h"

namespace quorate::redis {

enum class NearMutation : uint16_t {
  kNone = 400,
  kNoWriteCounters,
  kCountWhenSent,
  kNoteCounterLate,
  kLinkWithoutTracking,
  kIncompleteEntryStays,
  kHitBehindOwnWrite,
  kIgnoreInvalidations,
  kEntriesOutliveLink,
  kHitAfterWatch,
  kNullDropsNothing,
  kIgnoreTtl,
  kTrustFrozenServer,
  kExecCountsNothing,
  kScriptCountsNothing,
  kUnknownCountsNothing,
  kFormerOwnerStays,
  kHitWithoutRight,
  kIgnoreUpgrade,
  kSwapCountsNothing,
  kIgnoreOtherWorkers,
  kOldWritesCountNothing,
  kEnd,
};

}  // namespace quorate::redis
