// The forms in which people see counts, dates, durations and untrusted bytes: in messages, tables
// and reports. The syntax of the configuration file is in proxy/config/units.h.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::base {

/// Returns "1,204,331".
std::string format_count(uint64_t count);
/// Returns "512 B" or "1.5 MiB".
std::string format_bytes(uint64_t bytes);
/// Returns "1 error" or "1,200 errors".
std::string counted(uint64_t count, std::string_view noun);

/// Returns "2026-12-24 14:00:03 UTC". A time outside the years 1970 to 9999 shows as the nearest
/// end of that range.
std::string format_date(std::chrono::sys_seconds time);
std::string format_date_ms(int64_t unix_ms);

/// Returns "0.31 ms", "1.4 ms", "75 ms", "2.71 s", "38.2 s", "4 min", "3.5 h" or "12 d". A negative
/// duration comes from the error of clocks, and shows as "0 ms".
std::string format_duration(std::chrono::duration<double, std::milli> duration);
std::string format_duration_ms(std::integral auto milliseconds) {
  return format_duration(
      std::chrono::duration<double, std::milli>(static_cast<double>(milliseconds)));
}

/// Returns at most `max_bytes` of `bytes`, and "..." if there are more. Each byte that is not
/// printable ASCII becomes \xNN. For text in UTF-8, see proxy/config/utf8.h.
std::string printable(std::string_view bytes, size_t max_bytes);

/// Returns `text` with a byte for each %XX. Any other '%' stays.
std::string percent_decoded(std::string_view text);

}  // namespace quorate::base
