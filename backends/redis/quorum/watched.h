// Watched: the state of a key in a quorum pool at the time of WATCH.
#pragma once

#include <string>

#include "consensus/base/version.h"

namespace quorate::redis {

struct Watched {
  /// The version of the key's value. For an absent key, this is the last version that the slot's
  /// owner had issued, so every later change of the key has a higher version.
  base::Version version;
  bool was_absent = false;
};

struct WatchedKey {
  std::string name;
  Watched seen;
};

}  // namespace quorate::redis
