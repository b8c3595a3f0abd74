// Explains TOML syntax errors. toml++ reports its own state ("expected digit, saw 'm', in a decimal
// integer"). This file uses the report and the line to name the likely mistake ("text needs
// quotes").
#pragma once

#include <string>
#include <string_view>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::config {

struct SyntaxError {
  Location location;
  std::string message;
  /// The error is a duplicate key. Parsing can continue once the key is renamed.
  bool repeats_key = false;
};

/// `description`, `line` and `column` (both from 1) are toml++'s report about `text` or its ASCII
/// image. REQUIRES: valid UTF-8 without a byte order mark.
SyntaxError explain_syntax_error(std::string_view text, uint32_t line, uint32_t column,
                                 std::string_view description);

}  // namespace quorate::config
