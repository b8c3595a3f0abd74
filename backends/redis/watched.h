// Watched: what WATCH saw of a key in a replicated pool.
#pragma once

#include "consensus/base/version.h"

namespace quorate::redis {

struct Watched {
  /// The version of the key. For an absent key, the last version that the slot's owner had given
  /// out: every later change of the key has a higher one.
  base::Version version;
  bool was_absent = false;
};

}  // namespace quorate::redis
