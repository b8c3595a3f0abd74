// Planted faults of the replies that wait for followers (consensus/base/mutation.h). The numbers
// continue after the faults of replication.
#pragma once

#include "proxy/quorum/mutation.h"

namespace quorate::relay {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(quorum::Mutation::kEnd),
  kReplyBeforeEcho,   // M1
  kReadsDoNotWait,    // M2
  kIgnoreView,        // M4
  kIgnoreReign,       // M5
  kSkipLostFollower,  // M6
  kOneEchoIsEnough,   // M11
  kEchoOfAnyRound,
  kEnd,
};

using base::mutated;

}  // namespace quorate::relay
