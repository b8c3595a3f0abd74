// How a report formats numbers, lists and untrusted text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::drill::wording {

/// Returns base::format_duration() of a measured time.
std::string time_us(uint64_t microseconds);
/// Returns "34 %" or "0.0025 %". A share that is not 0 or 1 is never rounded to 0 % or 100 %.
std::string percent(double share);
/// Returns "a, b and c", or "a, b and 7 more" if there are more than `max`.
std::string listed(const std::vector<std::string>& items, size_t max = 5);

/// Returns at most `max_bytes` of `text`, and "…" if more was there. Control characters, marks that
/// change the direction of writing, and broken UTF-8 become U+FFFD. Line ends become blanks.
std::string harmless(std::string_view text, size_t max_bytes = 2048);

}  // namespace quorate::drill::wording
