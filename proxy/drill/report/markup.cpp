#include "proxy/drill/report/markup.h"

#include <algorithm>
#include <cmath>

#include "consensus/base/format.h"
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
  return base::format_count(static_cast<uint64_t>(std::clamp(std::round(count), 0.0, 1e18)));
}

std::string latency_text(double microseconds) {
  return base::format_duration(std::chrono::duration<double, std::micro>(microseconds));
}

std::string date_text(double unix_ms) {
  return base::format_date_ms(static_cast<int64_t>(std::clamp(unix_ms, 0.0, 1e18)));
}

}  // namespace quorate::drill::html
