#include "proxy/control/inspection/memory_growth.h"

#include <algorithm>

#include "backends/redis/info.h"
#include "consensus/base/format.h"

namespace quorate::control {

void MemoryGrowth::add(uint64_t bytes) {
  bytes_ += bytes;
  largest_ = std::max(largest_, bytes);
}

void MemoryGrowth::extrapolate(uint64_t visited, uint64_t keys) {
  const double factor = std::max(static_cast<double>(keys) / static_cast<double>(visited), 1.0);
  // The largest key counts only once, because it may be the only one of its size.
  const double others = static_cast<double>(bytes_ - largest_) * factor;
  constexpr auto kMax = static_cast<double>(redis::kMaxInfoNumber);
  bytes_ = largest_ + static_cast<uint64_t>(std::min(others, kMax));
}

std::optional<MemoryGrowth::Verdict> MemoryGrowth::judge(uint64_t room, bool is_full_cache,
                                                         bool migrates) const {
  const std::string has = "has room for " + base::format_bytes(room);
  if (bytes_ <= room) {
    if (!has_encoded_hashes_) return std::nullopt;
    return Verdict{has + ", and its rewritten hashes may need more"};
  }
  const std::string lack = has + ", and its values may grow by " + base::format_bytes(bytes_);
  if (is_full_cache) return Verdict{lack + ", so it may evict more keys"};
  if (migrates) return Verdict{lack + ". The migration must make room for that"};
  return Verdict{lack + ". Raise its maxmemory", true};
}

}  // namespace quorate::control
