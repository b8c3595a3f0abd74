#include "backends/wire/glob.h"

#include <algorithm>
#include <cstddef>

namespace quorate::wire {

namespace {

/// Returns true if `c` is in the class whose [ is at `at`. Moves `at` past the class.
bool in_class(std::string_view pattern, size_t& at, char c) {
  const auto byte = [](char one) { return static_cast<unsigned char>(one); };
  ++at;
  const bool negated = at < pattern.size() && pattern[at] == '^';
  if (negated) ++at;
  bool found = false;
  for (; at < pattern.size() && pattern[at] != ']'; ++at) {
    if (pattern[at] == '\\' && at + 1 < pattern.size()) {
      found = pattern[++at] == c || found;
    } else if (at + 2 < pattern.size() && pattern[at + 1] == '-') {
      const auto [low, high] = std::minmax({byte(pattern[at]), byte(pattern[at + 2])});
      found = found || (low <= byte(c) && byte(c) <= high);
      at += 2;
    } else {
      found = found || pattern[at] == c;
    }
  }
  if (at < pattern.size()) ++at;
  return found != negated;
}

/// Returns true if the element at `at` (not a *) matches `c`. Moves `at` past the element.
bool matches_one(std::string_view pattern, size_t& at, char c) {
  switch (pattern[at]) {
    case '?': ++at; return true;
    case '[': return in_class(pattern, at, c);
    case '\\':
      if (at + 1 < pattern.size()) ++at;
      break;
    default: break;
  }
  return pattern[at++] == c;
}

/// Returns the element at `at` (not a *) as a Lua pattern. Moves `at` past the element.
std::string lua_element(std::string_view pattern, size_t& at) {
  constexpr std::string_view kMagic = "^$()%.[]*+-?";
  const size_t begin = at;
  std::string inside;
  std::string outside;
  for (int byte = 0; byte < 256; ++byte) {
    const char c = static_cast<char>(byte);
    at = begin;
    std::string& set = matches_one(pattern, at, c) ? inside : outside;
    if (c == '\0' || kMagic.contains(c)) set.push_back('%');
    set.push_back(c == '\0' ? 'z' : c);
  }
  if (inside.size() == 1) return inside;
  if (outside.empty()) return ".";
  return inside.empty() || outside.size() < inside.size() ? "[^" + outside + "]"
                                                          : "[" + inside + "]";
}

/// Returns false if the text does not match, or if `steps` run out. Subtracts the steps used.
bool matches_within(std::string_view pattern, std::string_view text, int64_t& steps) {
  size_t at = 0;
  size_t behind_star = std::string_view::npos;  // the position after the last *
  size_t star_text = 0;
  size_t i = 0;
  while (i < text.size()) {
    if (--steps < 0) return false;
    if (at < pattern.size() && pattern[at] == '*') {
      behind_star = ++at;
      star_text = i;
      continue;
    }
    size_t next = at;
    const bool is_match = at < pattern.size() && matches_one(pattern, next, text[i]);
    if (next > at) steps -= static_cast<int64_t>(next - at - 1);
    if (is_match) {
      at = next;
      ++i;
      continue;
    }
    if (behind_star == std::string_view::npos) return false;
    at = behind_star;
    i = ++star_text;
  }
  while (at < pattern.size() && pattern[at] == '*' && --steps >= 0) ++at;
  return at == pattern.size();
}

}  // namespace

bool matches_glob(std::string_view pattern, std::string_view text) {
  int64_t steps = INT64_MAX;
  return matches_within(pattern, text, steps);
}

bool GlobBudget::matches(std::string_view pattern, std::string_view text) {
  return matches_within(pattern, text, steps_);
}

std::string glob_as_lua_pattern(std::string_view pattern) {
  std::string lua = "^";
  for (size_t at = 0; at < pattern.size();) {
    if (pattern[at] != '*') {
      lua += lua_element(pattern, at);
      continue;
    }
    at = pattern.find_first_not_of('*', at);
    if (at == std::string_view::npos) return lua;
    lua += ".*";
  }
  return lua + "$";
}

}  // namespace quorate::wire
