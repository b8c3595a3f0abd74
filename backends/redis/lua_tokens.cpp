#include "backends/redis/lua_tokens.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <string>
#include <utility>

namespace quorate::redis {

namespace {

/// Returns up to `size` bytes, and removes them and `skipped` more from `rest`.
std::string_view cut_front(std::string_view& rest, size_t size, size_t skipped = 0) {
  const std::string_view front = rest.substr(0, size);
  rest.remove_prefix(std::min(front.size() + skipped, rest.size()));
  return front;
}

/// Returns nothing unless `rest` begins with [[, [=[ or the like.
std::optional<std::string_view> cut_long_string(std::string_view& rest) {
  if (!rest.starts_with('[')) return std::nullopt;
  const size_t second = rest.find_first_not_of('=', 1);
  if (second == std::string_view::npos || rest[second] != '[') return std::nullopt;
  std::string end(second + 1, '=');
  end.front() = end.back() = ']';
  rest.remove_prefix(end.size());
  return cut_front(rest, rest.find(end), end.size());
}

std::string_view cut_quoted_string(std::string_view& rest) {
  const char quote = cut_front(rest, 1).front();
  size_t size = 0;
  while (size < rest.size() && rest[size] != quote) size += rest[size] == '\\' ? 2u : 1u;
  return cut_front(rest, size, 1);
}

LuaToken cut_token(std::string_view& rest) {
  using Kind = LuaToken::Kind;
  if (const auto text = cut_long_string(rest)) return {Kind::kString, *text};
  if (rest[0] == '"' || rest[0] == '\'') return {Kind::kString, cut_quoted_string(rest)};
  const auto is_in_word = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  if (const auto size = std::ranges::find_if_not(rest, is_in_word) - rest.begin())
    return {Kind::kWord, cut_front(rest, static_cast<size_t>(size))};
  for (const std::string_view symbol : {"...", "..", "==", "~=", "<=", ">="}) {
    if (rest.starts_with(symbol)) return {Kind::kSymbol, cut_front(rest, symbol.size())};
  }
  return {Kind::kSymbol, cut_front(rest, 1)};
}

}  // namespace

std::vector<LuaToken> lua_tokens(std::string_view script) {
  std::vector<LuaToken> tokens;
  std::vector<size_t> open;
  if (script.starts_with("#!")) cut_front(script, script.find('\n'));
  while (true) {
    cut_front(script, script.find_first_not_of(" \t\r\n\v\f"));
    if (script.empty()) return tokens;
    if (script.starts_with("--")) {
      script.remove_prefix(2);
      if (!cut_long_string(script)) cut_front(script, script.find_first_of("\r\n"));
      continue;
    }
    LuaToken& token = tokens.emplace_back(cut_token(script));
    token.partner = tokens.size() - 1;
    if (token.is("(") || token.is("[") || token.is("{")) {
      open.push_back(token.partner);
    } else if (!open.empty() && (token.is(")") || token.is("]") || token.is("}"))) {
      std::swap(token.partner, tokens[open.back()].partner);
      open.pop_back();
    }
  }
}

}  // namespace quorate::redis
