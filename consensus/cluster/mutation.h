// Planted faults of the cluster map; see consensus/base/mutation.h.
#pragma once

#include "consensus/raft/mutation.h"

namespace quorate::cluster {

enum class Mutation : uint8_t {
  kNone = static_cast<uint8_t>(raft::Mutation::kEnd),
  kReuseSessions,
  kForgetFloor,
  kForgetZone,
  kForgetEpoch,
  kEpochOfPoolOnly,
  kApplyWithoutCheck,
  kKeepStandIn,
  kForgetOwners,
  kForgetVersion,
  kEnd,
};

using base::mutated;

}  // namespace quorate::cluster
