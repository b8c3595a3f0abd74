#include "consensus/base/format.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>

namespace quorate::base {

namespace {

/// Returns `value` with at most `places` decimal places, and without zeros at their end.
std::string with_places(double value, int places) {
  std::array<char, 320> digits{};  // enough for the largest double
  char* const first = digits.data();
  std::string text(
      first,
      std::to_chars(first, first + digits.size(), value, std::chars_format::fixed, places).ptr);
  if (places == 0) return text;
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text;
}

std::string three_digits(double value) {
  return with_places(value, value < 10 ? 2 : value < 100 ? 1 : 0);
}

}  // namespace

std::string format_count(uint64_t count) {
  std::string text = std::to_string(count);
  for (size_t end = text.size(); end > 3; end -= 3) text.insert(end - 3, 1, ',');
  return text;
}

std::string format_bytes(uint64_t bytes) {
  constexpr auto kUnits = std::to_array({"KiB", "MiB", "GiB", "TiB"});
  if (bytes < 1024) return std::to_string(bytes) + " B";
  auto value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  return with_places(value, 1) + " " + kUnits.at(unit);
}

std::string counted(uint64_t count, std::string_view noun) {
  return format_count(count).append(" ").append(noun).append(count == 1 ? "" : "s");
}

std::string format_date(std::chrono::sys_seconds time) {
  constexpr int64_t kEndOf9999 = 253'402'300'799;
  const std::time_t seconds = std::clamp<int64_t>(time.time_since_epoch().count(), 0, kEndOf9999);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%F %T UTC", &parts)};
}

std::string format_date_ms(int64_t unix_ms) {
  return format_date(std::chrono::sys_seconds(std::chrono::seconds(unix_ms / 1000)));
}

std::string format_duration(std::chrono::duration<double, std::milli> duration) {
  const double ms = std::max(0.0, duration.count());
  if (ms < 999.5) return with_places(ms, ms < 1 ? 2 : ms < 10 ? 1 : 0) + " ms";
  const double seconds = ms / 1000;
  if (seconds <= 120) return three_digits(seconds) + " s";
  const double minutes = seconds / 60;
  if (minutes <= 120) return three_digits(minutes) + " min";
  const double hours = minutes / 60;
  return hours <= 48 ? three_digits(hours) + " h" : three_digits(hours / 24) + " d";
}

std::string printable(std::string_view bytes, size_t max_bytes) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::string shown;
  for (const char letter : bytes.substr(0, max_bytes)) {
    const auto byte = static_cast<uint8_t>(letter);
    if (byte >= ' ' && byte <= '~') {
      shown += letter;
    } else {
      shown += {'\\', 'x', kHexDigits[byte >> 4], kHexDigits[byte & 15]};
    }
  }
  if (bytes.size() > max_bytes) shown += "...";
  return shown;
}

std::string percent_decoded(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    uint8_t byte = 0;
    const char* digits = text.data() + i + 1;
    const bool is_escape = text[i] == '%' && i + 2 < text.size() &&
                           std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
    plain += is_escape ? static_cast<char>(byte) : text[i];
    if (is_escape) i += 2;
  }
  return plain;
}

}  // namespace quorate::base
