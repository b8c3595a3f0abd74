#include "proxy/drill/report/markup.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "consensus/base/text.h"

namespace quorate::drill::html {

std::string escaped(std::string_view text) {
  std::string out;
  for (const char letter : text) {
    switch (letter) {
      case '&': out += "&amp;"; break;
      case '<': out += "&lt;"; break;
      case '>': out += "&gt;"; break;
      case '"': out += "&quot;"; break;
      case '\'': out += "&#39;"; break;
      case '\n':
      case '\t': out += letter; break;
      default:
        if (static_cast<unsigned char>(letter) < ' ' || letter == '\x7f') {
          out += "&#xfffd;";
        } else {
          out += letter;
        }
    }
  }
  return out;
}

std::string with_units_kept(std::string markup) {
  for (size_t blank = markup.find(' ', 1); blank != std::string::npos;
       blank = markup.find(' ', blank + 1)) {
    const size_t end = std::min(markup.find_first_of(" ,;)", blank + 1), markup.size());
    const std::string_view word = std::string_view(markup).substr(blank + 1, end - blank - 1);
    if (base::is_digit(markup[blank - 1]) && (word == "ms" || word == "s" || word == "%")) {
      markup.replace(blank, 1, "&nbsp;");
    }
  }
  return markup;
}

std::string count_text(double count) {
  std::string digits = fmt::format("{:.0f}", std::max(count, 0.0));
  for (size_t end = digits.size(); end > 3; end -= 3) digits.insert(end - 3, ",");
  return digits;
}

std::string latency_text(double microseconds) {
  if (microseconds < 999'500) return fmt::format("{:.3g} ms", microseconds / 1e3);
  return fmt::format("{:.{}f} s", microseconds / 1e6, microseconds < 1e7 ? 1 : 0);
}

std::string date_text(double unix_ms) {
  constexpr double kYear9999 = 253'370'764'800;
  const auto seconds = static_cast<std::time_t>(std::clamp(unix_ms / 1000, 0.0, kYear9999));
  return fmt::format("{:%d %b %Y %H:%M:%S} UTC", fmt::gmtime(seconds));
}

}  // namespace quorate::drill::html
