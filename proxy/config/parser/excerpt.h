// Prepares one line of a configuration file for display under a message. Passwords are masked,
// control characters and broken UTF-8 are replaced, and a long line is cut around the caret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::config {

/// The text shown in place of a password.
inline constexpr std::string_view kMask = "********";
/// Returns true if the key's name suggests a password, even if the name is misspelled.
bool looks_like_password(std::string_view key);
/// Masks each word that has the form of an encryption key. Such a word may be in a wrong place, so
/// no name tells it.
std::string without_encryption_keys(std::string_view message);

struct Excerpt {
  std::string text;
  uint32_t caret = 0;         ///< code points of `text` before the caret
  uint32_t caret_length = 1;  ///< at least 1
};

/// `column` and `end_column` count code points of `line` from 1. The end is exclusive and may lie
/// past the end of the line. Passwords and encryption keys are masked even if the line does not
/// parse.
Excerpt make_excerpt(std::string_view line, uint32_t column, uint32_t end_column);

}  // namespace quorate::config
