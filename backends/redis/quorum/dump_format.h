// Rewrites the output of DUMP, so that an older Redis can RESTORE it.
//
// A dump is: a type byte, the value, the RDB format of the server (2 bytes), a CRC-64 (8 bytes).
// RESTORE refuses every format above its own, although most values are encoded as in Redis 7.0.
// Such values only get a new footer. Small sets and streams are encoded again. A stream keeps its
// exact entries, counters, groups and pending entries, which commands could not rebuild.
//
// The bytes come from a server, so every length is checked. The caller is proxy/quorum.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::redis {

/// The oldest release that may hold replicas, in the unit of Identity::release.
inline constexpr uint32_t kOldestRelease = 700;

/// Returns nullopt if a server of `release` (704 for 7.4) can read the rewritten `dump`. Otherwise
/// returns the reason, as a static string; `dump` then has the oldest format that can hold its
/// value, or is unchanged if it cannot be parsed. The time is linear in the size of `dump`.
std::optional<std::string_view> rewrite_dump_for(uint32_t release, std::string& dump);

/// Appends the footer to a type byte and a value: RDB `format`, and the checksum.
void append_dump_footer(uint16_t format, std::string& dump);

/// Returns true if `error` (without '-') is RESTORE's error for a format that is too new.
bool is_dump_format_error(std::string_view error);

}  // namespace quorate::redis
