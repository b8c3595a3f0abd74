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

/// These functions give the forms of consensus/base/format.h to the numbers of a report's JSON.
std::string count_text(double count);
std::string latency_text(double microseconds);
std::string date_text(double unix_ms);

}  // namespace quorate::drill::html
