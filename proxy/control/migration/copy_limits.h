// The sizes and times within which a migration copies Redis keys. Pure; called by the copier and by
// the survey of a plan.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "consensus/base/text.h"
#include "consensus/base/time.h"

namespace quorate::control {

/// A server may limit the replies that wait for a client.
inline constexpr uint64_t kBytesInBatch = uint64_t{512} << 10;

/// Returns the limit for ordinary clients in the value of a setting, or UINT64_MAX for none.
inline uint64_t size_limit_in(std::string_view value) {
  if (value.starts_with("normal ")) base::cut_at(value, ' ');
  const uint64_t limit = base::parse_integer<uint64_t>(base::cut_at(value, ' ')).value_or(0);
  return limit != 0 ? limit : UINT64_MAX;
}

/// What a server accepts, as far as it tells. All in bytes.
struct SizeLimits {
  uint64_t string = UINT64_MAX;   ///< proto-max-bulk-len
  uint64_t request = UINT64_MAX;  ///< client-query-buffer-limit
  uint64_t replies = UINT64_MAX;  ///< client-output-buffer-limit

  /// Only a string can be written in pieces.
  uint64_t element() const { return std::min(string, request); }
  /// Returns the size above which a key moves in parts. A dump may be somewhat larger than its key.
  uint64_t large_key(uint64_t at_most) const {
    return std::max(std::min({at_most, element() / 2, replies / 2}), kBytesInBatch);
  }
};

/// Passes the `keys`, a span, to `visit` in batches. Only a batch of one may exceed kBytesInBatch.
void in_batches(auto keys, auto visit) {
  while (!keys.empty()) {
    size_t count = 1;
    uint64_t bytes = keys.front().bytes;
    while (count < keys.size() && (bytes += keys[count].bytes) <= kBytesInBatch) ++count;
    visit(keys.first(count));
    keys = keys.subspan(count);
  }
}

/// Returns the memory that a target needs for a part of a key, behind `written` bytes of it.
inline uint64_t room_for_part(std::string_view type, uint64_t key_bytes, uint64_t written,
                              uint64_t part_bytes) {
  if (type == "string") return written == 0 ? key_bytes : 0;
  const bool may_double_table = type != "list" && type != "stream";
  return part_bytes + (may_double_table ? written / 4 : 0);
}

/// Returns the least time that a scan takes for so many keys.
inline base::Duration time_for_keys(size_t keys, uint64_t sweep_rate) {
  // sweep_rate is meant for quorum pools, where the copy of a key costs several times as much.
  constexpr uint64_t kCopiesPerSweptKey = 5;
  return base::Duration(std::chrono::seconds(1)) * keys / (sweep_rate * kCopiesPerSweptKey);
}

/// Returns how much an expiry must grow on its way between servers with these clocks.
inline int64_t expiry_shift_ms(int64_t from_ms, int64_t to_ms) {
  // A smaller difference may come from the measurement, and expiries should stay exact.
  constexpr int64_t kNoiseMs = 100;
  return std::abs(to_ms - from_ms) <= kNoiseMs ? 0 : to_ms - from_ms;
}

}  // namespace quorate::control
