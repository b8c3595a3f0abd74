// Pieces of HTML: escaped text, and numbers with their units.
#pragma once

#include <string>
#include <string_view>

namespace quorate::drill::html {

/// Returns `text` for an element or a quoted attribute. Control characters become U+FFFD.
/// REQUIRES: `text` is UTF-8.
std::string escaped(std::string_view text);

/// Returns `markup` with blanks that do not break between a number and its unit, as in "75 ms".
std::string with_units_kept(std::string markup);

/// Returns "1,204,331".
std::string count_text(double count);
/// Returns "0.3 ms", "75 ms" or "2.7 s".
std::string latency_text(double microseconds);
/// Returns "24 Dec 2026 14:00:03 UTC".
std::string date_text(double unix_ms);

}  // namespace quorate::drill::html
