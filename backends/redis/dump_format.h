// Rewrites what DUMP returns, so that an older Redis can RESTORE it.
//
// A dump is: a type byte, the value, the RDB format of the server (2 bytes), a CRC-64 (8 bytes).
// RESTORE refuses every format above its own, although most values are encoded as they were in
// Redis 7.0. Those only get a new footer. Small sets and streams are encoded anew. A stream keeps
// its entries, counters, groups and pending entries exactly, which commands could not rebuild.
//
// Pure. The bytes come from a server: every length is checked. Called by proxy/replicate.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::redis {

/// The oldest server that may hold replicas, as Identity::release counts.
inline constexpr uint32_t kOldestRelease = 700;

/// Returns "" if a server of `release` (704 for 7.4) can read `dump` afterwards. Otherwise returns
/// why not, as a static phrase; `dump` then has the oldest format that holds its value, or is
/// unchanged if it is not understood. Takes time in proportion to its size.
std::string_view rewrite_dump_for(uint32_t release, std::string& dump);

/// Appends the footer to a type byte and a value: RDB `format`, and the checksum.
void append_dump_footer(uint16_t format, std::string& dump);

/// Returns true if `error`, without its '-', is what RESTORE says of a format that is too new.
bool is_dump_format_error(std::string_view error);

}  // namespace quorate::redis
