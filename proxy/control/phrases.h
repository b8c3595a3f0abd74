// Small phrases that the incident list, the log and the command line share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::control {

/// Returns 0 if the clock has been set back.
constexpr uint64_t elapsed_ms(uint64_t then_ms, uint64_t now_ms) {
  return now_ms > then_ms ? now_ms - then_ms : 0;
}

/// `quorate status` shows only the first labels of a longer address, and commands accept them.
inline constexpr size_t kLongestWholeAddress = 32;

/// Returns base::format_duration_ms() without its blank, for a field of the log.
std::string length_word(uint64_t length_ms);
/// Returns "0", "0.05", "3.2" or "1388".
std::string rate_text(double per_second);
/// Returns "0.21ms", "7.7ms" or "62ms": a column of latencies has one unit.
std::string latency_text(double microseconds);
/// Returns "a, b and c", or "a, b, c and 5 more".
std::string listed(const std::vector<std::string>& names);
/// Returns the prefix in single quotes, printable and of a bounded length.
std::string quoted_prefix(std::string_view prefix);

inline constexpr const char* kAllKeysText = "all keys";
/// Returns "about 34 % of the keys" for a share from 0 to 1.
std::string share_text(double share);
/// Returns the share of a quorum pool's keys that so many slots have, or kAllKeysText.
std::string slots_text(uint32_t slots);
/// Returns "refuses writes and reads of …", given one of the texts above.
std::string refusal_text(const std::string& keys);

}  // namespace quorate::control
