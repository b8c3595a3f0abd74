// KeyPattern: stands for all keys that differ only in an id, such as "order:17" and "order:18".
//
// Invariant: each key begins with the prefix of its pattern. So a wrong guess about an id makes a
// prediction less exact, but never hides a key from it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::relay {

inline constexpr size_t kMaxPatternBytes = 64;

/// What follows the prefix. Proxies send these numbers to each other.
enum class Suffix : uint8_t {
  kAny,
  kId,     ///< a number, a hash or the like, and then anything
  kNone,   ///< the prefix is the whole key
  kNoKey,  ///< the command has no key, and the prefix is empty
};

struct KeyPatternView {
  std::string_view prefix{};
  Suffix suffix = Suffix::kNoKey;

  bool is_wildcard() const { return suffix <= Suffix::kId; }
  /// Returns true if one of the pattern's keys may begin with `start`.
  bool may_begin_with(std::string_view start) const;
  /// Returns true if the pattern stands for the key. Faster than pattern_of(), but misses most ids
  /// that are no numbers.
  [[gnu::always_inline]] bool has_plainly(std::string_view key) const {
    if (!key.starts_with(prefix)) return false;
    key.remove_prefix(prefix.size());
    if (suffix != Suffix::kId)
      return suffix == Suffix::kAny || (suffix == Suffix::kNone && key.empty());
    return prefix.ends_with(':') && !key.empty() && key[0] >= '0' && key[0] <= '9' &&
           (key[0] != '1' || key.size() == 1 || key[1] != ':');
  }
  /// Returns "order:*", the whole key, or "".
  std::string text() const;
  bool operator==(const KeyPatternView&) const = default;
};

struct KeyPattern {
  std::string prefix{};  ///< printable ASCII
  Suffix suffix = Suffix::kNoKey;

  KeyPatternView view() const { return {prefix, suffix}; }
  /// Makes the pattern stand for the keys of `other`, too.
  void widen(KeyPatternView other);
};

/// Returns true for the bytes between the words of a key: printable, and no letter or digit.
bool is_key_separator(char byte);
std::string_view common_prefix(std::string_view one, std::string_view other);

/// Returns a view of `key`. Reads at most kMaxPatternBytes + 1 bytes.
KeyPatternView pattern_of(std::string_view key);
/// Returns the pattern of all keys that begin with `start`.
KeyPatternView pattern_under(std::string_view start);

}  // namespace quorate::relay
