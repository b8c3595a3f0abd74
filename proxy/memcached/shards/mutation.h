// Planted faults of memcached's followers (consensus/base/mutation.h). The numbers continue after
// the faults of the relay.
#pragma once

#include "proxy/relay/shards/mutation.h"

namespace quorate::memcached {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(relay::Mutation::kEnd),
  // Copies.
  kSkipCheck,       // M13
  kCopyLivesOn,     // M14
  kConfirmByTouch,  // M15
  kConfirmBlindly,
  kIgnoreLicence,
  kLeaveUnchecked,
  kUseFirstLifetime,
  kSkipDate,
  kKeepRecacheToken,
  // Forgetting.
  kDeletesNotTold,  // M16
  kForgetOnce,
  kFlushNotTold,
  kNoReport,
  kIgnoreSilence,
  kNoViewCheck,
  // Succession.
  kJoinWithoutFlush,  // M17
  kLeadWithoutFlush,
  kLeadWithoutFence,
  kIgnoreRestart,
  kEnd,
};

using base::mutated;

}  // namespace quorate::memcached
