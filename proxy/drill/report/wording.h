// How a report formats numbers, lists and untrusted text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::drill::wording {

/// Returns "1,204,331".
std::string number(uint64_t value);
/// Returns "1 error" or "1,200 errors".
std::string counted(uint64_t value, std::string_view noun);
/// Returns "0.31 ms", "1.4 ms", "75 ms", "2.7 s" or "12 min".
std::string time_us(uint64_t microseconds);
/// A negative time is within the error of the clocks, and is written as "0 ms".
std::string time_ms(int64_t milliseconds);
/// Returns "34 %" or "0.0025 %". A share that is not 0 or 1 is never rounded to 0 % or 100 %.
std::string percent(double share);
/// Returns "24 Dec 2026 14:00:03 UTC".
std::string date(int64_t ms_since_1970);
/// Returns "a, b and c", or "a, b and 7 more" if there are more than `max`.
std::string listed(const std::vector<std::string>& items, size_t max = 5);

/// Returns at most `max_bytes` of `text`, and "…" if more was there. Control characters, marks that
/// change the direction of writing, and broken UTF-8 become U+FFFD. Line ends become blanks.
std::string harmless(std::string_view text, size_t max_bytes = 2048);

}  // namespace quorate::drill::wording
