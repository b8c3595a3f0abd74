#include "proxy/drill/report/wording.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "consensus/base/format.h"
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

std::string time_us(uint64_t microseconds) {
  return base::format_duration(std::chrono::duration<double, std::micro>(microseconds));
}

std::string percent(double share) {
  const double value = share * 100;
  int places = value >= 10 ? 0 : 1;
  for (double limit = 1; value > 0 && value < limit && places < 9; limit /= 10) ++places;
  return (value > 99 && value < 100 ? "over 99" : decimal(value, places)) + " %";
}

std::string listed(const std::vector<std::string>& items, size_t max) {
  std::string text;
  const size_t shown = std::min(items.size(), max);
  for (size_t i = 0; i < shown; ++i) {
    text += (i == 0 ? "" : i + 1 == items.size() ? " and " : ", ") + items[i];
  }
  if (shown < items.size()) text += " and " + base::format_count(items.size() - shown) + " more";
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
