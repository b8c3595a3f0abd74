// Keeps three kinds of input away from toml++ 3.3:
// - A key with thousands of dots becomes as many nested tables, and overflows the stack.
// - A non-ASCII character reaches __builtin_unreachable() in the parser's test for whitespace.
//   The test runs outside strings, and after a backslash that ends a line.
// - Broken UTF-8 is rejected, but reported up to 32 bytes away from its location.
//
// Only the parser knows where strings end. So the parser first gets an ASCII image of the text, and
// gets the real text only if the image is valid.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/config/parser/syntax.h"

namespace quorate::config {

/// Returns the first broken UTF-8, key with too many dots, or non-ASCII line continuation.
std::optional<SyntaxError> find_unparsable(std::string_view text);

/// Returns the text with "?" for every non-ASCII code point. A "?" is also valid only in strings
/// and comments, and all locations stay the same. REQUIRES: valid UTF-8.
std::string ascii_image(std::string_view text);

}  // namespace quorate::config
