// Finds the keys that the text of a Lua script shows: for the metric of undeclared keys, and to
// choose the backend of a call without KEYS.
//
// The search is no parser. It sees the first key of each redis.call() and redis.pcall() whose
// command is a literal, as far as the key consists of literals, KEYS[n] and ARGV[n], joined by
// "..". Of SORT it also sees the patterns of BY and GET. It does not follow variables, and it also
// sees calls that never run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::redis {

struct ScriptKey {
  struct Term {
    enum class Kind : uint8_t { kLiteral, kKeys, kArgv };
    Kind kind = Kind::kLiteral;
    size_t index = 0;  ///< counts from 1, as in Lua
    std::string literal;

    bool operator==(const Term&) const = default;
  };

  std::vector<Term> terms;  ///< never empty
  bool is_whole = false;    ///< false if an unknown rest follows the terms
  bool is_pattern = false;  ///< a pattern of SORT, which forms keys only if it has a star

  /// Returns false if the call lacks a term, or if the key is too long to be examined. Otherwise
  /// stores the joined terms in `out`.
  bool spell(std::span<const std::string_view> keys, std::span<const std::string_view> argv,
             std::string& out) const;
  bool operator==(const ScriptKey&) const = default;
};

/// Returns true if the braces of this argument are no hash tag.
inline bool looks_like_json(std::string_view word) {
  return word.starts_with("{\"") || word.starts_with("[{");
}

/// Returns up to eight different keys of `script`. A plain KEYS[n] is left out.
std::vector<ScriptKey> keys_in_script(std::string_view script);

}  // namespace quorate::redis
