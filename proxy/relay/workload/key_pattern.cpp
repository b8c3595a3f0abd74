#include "proxy/relay/workload/key_pattern.h"

#include <algorithm>
#include <array>

namespace quorate::relay {

namespace {

enum class ByteClass : uint8_t { kOther, kLetter, kDigit, kSeparator };

constexpr std::array<ByteClass, 256> kByteClasses = [] {
  std::array<ByteClass, 256> classes{};
  for (size_t byte = ' '; byte <= '~'; ++byte) classes[byte] = ByteClass::kSeparator;
  for (size_t byte = '0'; byte <= '9'; ++byte) classes[byte] = ByteClass::kDigit;
  for (size_t i = 0; i < 26; ++i) classes['a' + i] = classes['A' + i] = ByteClass::kLetter;
  return classes;
}();

ByteClass class_of_byte(char byte) { return kByteClasses[static_cast<uint8_t>(byte)]; }

size_t end_of_run(std::string_view text, size_t at, ByteClass of) {
  while (at < text.size() && class_of_byte(text[at]) == of) ++at;
  return at;
}

}  // namespace

bool is_key_separator(char byte) { return class_of_byte(byte) == ByteClass::kSeparator; }

std::string_view common_prefix(std::string_view one, std::string_view other) {
  return {one.begin(), std::ranges::mismatch(one, other).in1};
}

KeyPatternView pattern_of(std::string_view key) {
  constexpr size_t kLongestWord = 24;
  const std::string_view start = key.substr(0, kMaxPatternBytes);
  for (size_t word = 0;;) {
    const size_t digits = end_of_run(start, word, ByteClass::kLetter);
    const size_t end = end_of_run(start, digits, ByteClass::kDigit);
    const bool is_last = end == start.size();
    const KeyPatternView before_id{start.substr(0, word), Suffix::kId};
    if (end - word > kLongestWord || (!is_last && !is_key_separator(start[end]))) return before_id;
    if (is_last && key.size() > start.size()) return {before_id.prefix, Suffix::kAny};
    if (digits == word && end != word) {
      // Django puts the version ":1:" in front of each key.
      if (word == 0 || start.substr(word - 1, 3) != ":1:") return before_id;
    } else if (digits != end) {
      const bool is_hexadecimal = start.find_first_not_of("abcdefABCDEF", word) == digits;
      if (is_hexadecimal && (is_last || end - word > 3)) return before_id;
      if (is_last) return {start.substr(0, digits), Suffix::kId};  // "lock7"; but "app2:" is a name
    }
    if (is_last) return {start, Suffix::kNone};
    word = end + 1;
  }
}

KeyPatternView pattern_under(std::string_view start) {
  KeyPatternView pattern = pattern_of(start);
  // The id may still turn out to be a name, unless its word has ended.
  if (std::ranges::none_of(start.substr(pattern.prefix.size(), kMaxPatternBytes), is_key_separator))
    pattern.suffix = Suffix::kAny;
  return pattern;
}

bool KeyPatternView::may_begin_with(std::string_view start) const {
  if (prefix.starts_with(start)) return suffix != Suffix::kNoKey;
  if (!is_wildcard() || !start.starts_with(prefix)) return false;
  while (!start.empty() && !is_key_separator(start.back())) start.remove_suffix(1);
  return suffix == Suffix::kAny || pattern_of(start).prefix.size() <= prefix.size();
}

std::string KeyPatternView::text() const {
  return std::string(prefix).append(is_wildcard() ? "*" : "");
}

void KeyPattern::widen(KeyPatternView other) {
  if (other.suffix == Suffix::kNoKey || other == view()) return;
  if (suffix == Suffix::kNoKey) {
    prefix = other.prefix;
    suffix = other.suffix;
  } else {
    prefix.resize(common_prefix(prefix, other.prefix).size());
    suffix = Suffix::kAny;
  }
}

}  // namespace quorate::relay
