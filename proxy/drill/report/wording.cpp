#include "proxy/drill/report/wording.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "proxy/config/utf8.h"

namespace quorate::drill::wording {

namespace {

std::string decimal(double value, int places) {
  std::string text = fmt::format("{:.{}f}", value, places);
  if (places == 0) return text;
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text;
}

bool is_harmful(uint32_t point) {
  return point < 0x20 || (point >= 0x7F && point < 0xA0) || (point >= 0x2028 && point <= 0x202E) ||
         (point >= 0x2066 && point <= 0x2069) || point == 0xFFFE || point == 0xFFFF;
}

}  // namespace

std::string number(uint64_t value) {
  std::string text = std::to_string(value);
  for (size_t at = text.size(); at > 3; at -= 3) text.insert(at - 3, 1, ',');
  return text;
}

std::string counted(uint64_t value, std::string_view noun) {
  return fmt::format("{} {}{}", number(value), noun, value == 1 ? "" : "s");
}

std::string time_us(uint64_t microseconds) {
  const double ms = static_cast<double>(microseconds) / 1000;
  if (ms < 1000) return decimal(ms, ms < 1 ? 2 : ms < 10 ? 1 : 0) + " ms";
  if (ms < 600'000) return decimal(ms / 1000, ms < 10'000 ? 2 : 1) + " s";
  return decimal(ms / 60'000, 0) + " min";
}

std::string time_ms(int64_t milliseconds) {
  return time_us(static_cast<uint64_t>(std::max<int64_t>(milliseconds, 0)) * 1000);
}

std::string percent(double share) {
  const double value = share * 100;
  int places = value >= 10 ? 0 : 1;
  for (double limit = 1; value > 0 && value < limit && places < 9; limit /= 10) ++places;
  return (value > 99 && value < 100 ? "over 99" : decimal(value, places)) + " %";
}

std::string date(int64_t ms_since_1970) {
  constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  constexpr int64_t kYear9999Ms = 253'370'764'800'000;
  const std::chrono::sys_seconds time(
      std::chrono::seconds(std::clamp<int64_t>(ms_since_1970, 0, kYear9999Ms) / 1000));
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day day(midnight);
  const int64_t second = (time - midnight).count();
  const size_t month = static_cast<unsigned>(day.month()) - 1;
  return fmt::format("{} {} {} {:02}:{:02}:{:02} UTC", static_cast<unsigned>(day.day()),
                     kMonths.substr(month * 3, 3), static_cast<int>(day.year()), second / 3600,
                     second / 60 % 60, second % 60);
}

std::string listed(const std::vector<std::string>& items, size_t max) {
  std::string text;
  const size_t shown = std::min(items.size(), max);
  for (size_t i = 0; i < shown; ++i) {
    text += (i == 0 ? "" : i + 1 == items.size() ? " and " : ", ") + items[i];
  }
  if (shown < items.size()) text += " and " + number(items.size() - shown) + " more";
  return text;
}

std::string harmless(std::string_view text, size_t max_bytes) {
  std::string shown;
  while (!text.empty()) {
    const size_t length = config::code_point_length(text);
    std::string_view part = text.substr(0, length);
    if (text[0] == '\n' || text[0] == '\t') {
      part = " ";
    } else if (is_harmful(config::code_point(text))) {
      part = "\xEF\xBF\xBD";
    }
    if (shown.size() + part.size() > max_bytes) return shown + "…";
    shown += part;
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return shown;
}

}  // namespace quorate::drill::wording
