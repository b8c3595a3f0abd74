// ScriptCall: one call of a client's script or function, reduced to what tells it from other calls.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "consensus/base/time.h"

namespace quorate::redis {

/// One worker's knowledge of a script.
struct KnownScript {
  std::string name;   ///< as in cluster::ScriptPattern
  uint64_t hash = 0;  ///< of the name; never 0
  base::Instant first_seen{};
  bool was_sent = false;
};

struct ScriptCall {
  std::shared_ptr<KnownScript> script;
  uint64_t keys = 0;       ///< a hash of the keys; never 0
  uint64_t arguments = 0;  ///< a hash of the script, the keys and the arguments; never 0
  std::shared_ptr<const std::string> user{};  ///< the name of the caller; never nullptr
  bool has_ended = false;  ///< the script had ended normally before this call was made
};

}  // namespace quorate::redis
