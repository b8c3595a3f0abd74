// What a proxy is in its cluster. The status, the metrics and QUORATE STATUS show these names.
#pragma once

#include <cstdint>

#include "proxy/common/json_fields.h"

namespace quorate::member {

enum class Role : uint8_t {
  kAlone,    ///< the file has no [cluster]
  kJoining,  ///< it has a log, but is neither voter nor learner yet
  kVoter,
  kLearner,
  kObserver,
  kRemoved,
};
JSON_NAMES(Role, "alone", "joining", "voter", "learner", "observer", "removed")

}  // namespace quorate::member
