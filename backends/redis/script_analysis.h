// Tells from the text of a script whether it needs a placement guard (placement_guard.h).
//
// A script is known to use only its KEYS if it never changes KEYS, spells the command of each
// redis.call(), and gives each key as KEYS[…], as unpack(KEYS), or by a variable that never gets
// another value than such a key. A function of a library has its first parameter for KEYS. The
// analysis errs only on the safe side.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>

namespace quorate::redis {

struct ScriptAnalysis {
  static constexpr uint32_t kAllArguments = INT32_MAX;

  bool uses_only_keys = false;
  bool names_all_keys = false;   ///< it spells DBSIZE, FLUSHDB or the like
  bool lists_keys = false;       ///< it spells KEYS or SCAN
  bool loops_over_keys = false;  ///< it takes any number of KEYS
  bool has_bare_star = false;    ///< one of its strings begins a pattern with '*'
  /// It uses `_G`, `loadstring` or the like, and so fails behind a guard.
  bool uses_hidden_global = false;
  /// It reads the members of a collection and deletes, and joins no strings. So members may be
  /// keys.
  bool may_delete_members = false;
  /// The strings of the script that name a command whose keys are its first arguments, each with
  /// the number of these keys. Views into the script; at most 128.
  std::map<std::string_view, uint32_t> key_counts{};
  /// The strings that may begin the name of a key, such as 'user:' in `'user:' .. id`. Views into
  /// the script; at most 16.
  std::set<std::string_view> key_prefixes{};
};

/// Returns true for a word such as "user:17" or "user*", and false for a sentence or for JSON.
bool looks_like_key(std::string_view text);

/// Reads at most 128 KiB. A longer script is not known to use only its KEYS.
ScriptAnalysis analyze_script(std::string_view script);

}  // namespace quorate::redis
