// Why a member gives up its vote, and how it notices that its data_dir was set back.
#pragma once

#include <cstdint>
#include <string_view>

#include "consensus/base/error.h"

namespace quorate::cluster {

/// Returns true if `text` tells why a member has given up its vote, and goes on as an observer.
inline bool tells_of_stop(std::string_view text) {
  return base::tells_of(text, base::ErrorKind::kDiskFailed) ||
         base::tells_of(text, base::ErrorKind::kSetBack) ||
         base::tells_of(text, base::ErrorKind::kStopped);
}

/// A member counts its starts in data_dir. The high half of its nonce is this tag plus the count,
/// so the log tells of each start that a data_dir has forgotten. Older releases draw all bits.
inline constexpr uint64_t kStartsTag = uint64_t{0x5354415254} << 24;
inline constexpr uint64_t kMaxStarts = (uint64_t{1} << 24) - 1;

}  // namespace quorate::cluster
