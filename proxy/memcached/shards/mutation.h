// Planted faults of memcached's replicas (consensus/base/mutation.h). The numbers continue after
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
  kIgnoreTermMark,
  kLeaveUnchecked,
  kUseFirstLifetime,
  kSkipDate,
  kKeepRecacheToken,
  // Forgetting.
  kDeletesNotSent,  // M16
  kForgetOnce,
  kFlushNotSent,
  kNoReport,
  kIgnoreSilence,
  kNoViewCheck,
  // Failover.
  kJoinWithoutFlush,  // M17
  kPromoteWithoutFlush,
  kPromoteWithoutFence,
  kIgnoreRestart,
  // Migrations.
  kReplyAtOnce,
  kOweNothing,
  kNoMigrationReport,
  kKeepOldItems,
  kSkipLeaseWait,
  kCutOverAmidCopies,
  kIgnoreLateReport,
  kEnd,
};

using base::mutated;

}  // namespace quorate::memcached
