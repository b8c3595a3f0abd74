// Redis glob patterns (PSUBSCRIBE, PUBSUB CHANNELS, KEYS): *, ?, [a-z], [^abc], and \ to escape a
// character. Matching compares bytes and is case-sensitive. An unclosed [ ends with the pattern.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::wire {

/// Takes at most |pattern| · |text| steps: use it for the operator's patterns only.
bool matches_glob(std::string_view pattern, std::string_view text);

/// Returns a pattern for Lua 5.1's string.find that matches the same texts as `pattern`.
std::string glob_as_lua_pattern(std::string_view pattern);

/// Matches the patterns of clients. One budget serves one command, and keeps its work linear in the
/// size of the names that it searches. A step is one byte of a pattern that is looked at.
class GlobBudget {
 public:
  /// The reply, without its "-", to a command whose budget is spent.
  static constexpr std::string_view kError = "ERR the pattern takes too many steps to match";

  /// Adds the steps for one more name that is searched.
  void grant_for(std::string_view name) {
    steps_ += kStepsPerByte * static_cast<int64_t>(name.size() + 1);
  }
  /// Returns false if the text does not match, or if the budget is spent before that is known.
  bool matches(std::string_view pattern, std::string_view text);
  bool is_spent() const { return steps_ < 0; }

 private:
  static constexpr int64_t kStepsPerByte = 64;
  int64_t steps_ = 1'000'000;
};

}  // namespace quorate::wire
