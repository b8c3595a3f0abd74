#include "proxy/control/phrases.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "consensus/base/format.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

std::string length_word(uint64_t length_ms) {
  std::string text = base::format_duration_ms(length_ms);
  std::erase(text, ' ');
  return text;
}

std::string rate_text(double per_second) {
  const int decimals = per_second == 0 || per_second >= 10 ? 0 : per_second < 0.1 ? 2 : 1;
  return fmt::format("{:.{}f}", per_second, decimals);
}

std::string latency_text(double microseconds) {
  const double ms = microseconds / 1000;
  return fmt::format("{:.{}f}ms", ms, ms < 1 ? 2 : ms < 10 ? 1 : 0);
}

std::string listed(const std::vector<std::string>& names) {
  constexpr size_t kMaxNames = 3;
  const size_t shown = std::min(names.size(), kMaxNames);
  std::string text;
  for (size_t i = 0; i < shown; ++i) {
    if (i != 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return shown == names.size() ? text : fmt::format("{} and {} more", text, names.size() - shown);
}

std::string quoted_prefix(std::string_view prefix) {
  constexpr size_t kMaxBytes = 64;
  return "'" + base::printable(prefix, kMaxBytes) + "'";
}

std::string share_text(double share) {
  const double percent = std::round(share * 100);
  if (percent < 1) return "less than 1 % of the keys";
  return percent > 99 ? "nearly all keys" : fmt::format("about {:.0f} % of the keys", percent);
}

std::string slots_text(uint32_t slots) {
  return slots == cluster::kSlots ? kAllKeysText : share_text(double{1} * slots / cluster::kSlots);
}

std::string refusal_text(const std::string& keys) {
  return keys == kAllKeysText ? "refuses all writes and reads"
                              : "refuses writes and reads of " + keys;
}

}  // namespace quorate::control
