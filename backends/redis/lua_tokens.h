// Cuts the text of a Lua 5.1 script into tokens, for script_analysis.h. It checks no grammar: a
// server does not run a script that is malformed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace quorate::redis {

struct LuaToken {
  /// A word is a name, a keyword or a number.
  enum class Kind : uint8_t { kEnd, kWord, kString, kSymbol };

  Kind kind = Kind::kEnd;
  std::string_view text{};  ///< a string has no quotes here, but still has its escapes
  size_t partner = 0;       ///< the index of the matching bracket, or the token's own index

  bool is(std::string_view code) const { return kind != Kind::kString && text == code; }
  bool is_word() const { return kind == Kind::kWord; }
};

/// Returns views into `script`, without comments and without a "#!" line. Takes linear time.
std::vector<LuaToken> lua_tokens(std::string_view script);

}  // namespace quorate::redis
