#include "backends/redis/script_analysis.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "backends/wire/redis_commands.h"
#include "consensus/base/limits.h"

namespace quorate::redis {

namespace {

struct LuaToken {
  /// A word is a name, a keyword or a number.
  enum class Kind : uint8_t { kEnd, kWord, kString, kSymbol };

  Kind kind = Kind::kEnd;
  std::string_view text{};  ///< a string has no quotes here, but still has its escapes
  size_t partner = 0;       ///< the index of the matching bracket, or the token's own index

  bool is(std::string_view code) const { return kind != Kind::kString && text == code; }
  bool is_word() const { return kind == Kind::kWord; }
};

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
  using enum LuaToken::Kind;
  if (const auto text = cut_long_string(rest)) return {kString, *text};
  if (rest[0] == '"' || rest[0] == '\'') return {kString, cut_quoted_string(rest)};
  const auto is_in_word = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  if (const auto size = std::ranges::find_if_not(rest, is_in_word) - rest.begin())
    return {kWord, cut_front(rest, static_cast<size_t>(size))};
  for (const std::string_view symbol : {"...", "..", "==", "~=", "<=", ">="}) {
    if (rest.starts_with(symbol)) return {kSymbol, cut_front(rest, symbol.size())};
  }
  return {kSymbol, cut_front(rest, 1)};
}

/// Cuts the text of a Lua 5.1 script into tokens. It checks no grammar: a
/// server does not run a script that is malformed.
/// Returns views into `script`, without comments and without a "#!" line. Takes linear time.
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

constexpr size_t kAnalyzedBytes = 128 * limits::kKiB;
constexpr size_t kMaxKeyCounts = 128;
constexpr size_t kMaxKeyPrefixes = 16;

/// Returns nothing unless the token names a command whose keys are exactly its first arguments.
std::optional<uint32_t> leading_keys_of(const LuaToken& token) {
  if (token.kind != LuaToken::Kind::kString) return std::nullopt;
  const wire::CommandSpec* spec = wire::find_command(token.text);
  if (spec == nullptr || spec->subcommand_count != 0) return std::nullopt;
  if (spec->categories.has(wire::AclCategory::kPubsub)) return 0;
  if (spec->key_spec_count == 0 && spec->categories.has(wire::AclCategory::kKeyspace))
    return std::nullopt;
  int32_t count = 0;
  for (const wire::KeySpec& keys : spec->key_specs()) {
    const bool follows = keys.begin.kind == wire::BeginSearch::Kind::kIndex &&
                         keys.begin.position == count + 1 &&
                         keys.find.kind == wire::FindKeys::Kind::kRange && keys.find.step == 1;
    if (!follows || keys.find.last < -1) return std::nullopt;
    if (keys.find.last == -1) return ScriptAnalysis::kAllArguments;
    count += 1 + keys.find.last;
  }
  return static_cast<uint32_t>(count);
}

/// See kHiddenGlobals in placement_guard.cpp.
bool names_hidden_global(const LuaToken& token) {
  constexpr std::string_view kNames[] = {"_G", "load", "loadstring", "getfenv", "setfenv"};
  return std::ranges::any_of(kNames, [&token](std::string_view name) { return token.is(name); });
}

/// Scripts also give the name `load` to their own fields, variables and functions.
bool uses_hidden_global(std::span<const LuaToken> tokens) {
  bool calls_load = false;
  bool defines_load = false;
  for (size_t i = 0; i + 1 < tokens.size(); ++i) {
    const LuaToken before = i == 0 ? LuaToken() : tokens[i - 1];
    if (!names_hidden_global(tokens[i]) || before.is(".") || before.is(":")) continue;
    if (!tokens[i].is("load")) return true;
    calls_load = calls_load || tokens[i + 1].is("(");
    defines_load = defines_load || before.is("function") || !tokens[i + 1].is("(");
  }
  return calls_load && !defines_load;
}

/// Follows the elements of KEYS through a script. Variables of one name count as one variable.
class KeyFlow {
 public:
  explicit KeyFlow(std::span<const LuaToken> tokens) : tokens_(tokens) {
    find_key_parameters();
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (at(i).is("=")) note_assignment(i);
      if (at(i).is("in")) note_loop(i);
      if (at(i).is("function")) note_function(i);
    }
  }

  bool uses_only_keys() const {
    if (keys_ == "ARGV") return false;
    for (const std::string_view name :
         std::initializer_list<std::string_view>{keys_, "unpack", "ipairs", "pairs"}) {
      if (given_keys_.contains(name) || given_others_.contains(name)) return false;
    }
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (names_hidden_global(at(i))) return false;
      if (at(i).is(keys_) && !only_reads_keys(i)) return false;
      if (is_any(i, {"redis", "server"}) && !is_known_call(i)) return false;
    }
    return true;
  }

 private:
  /// Returns an empty token for an index before the first or behind the last token.
  LuaToken at(size_t i) const { return i < tokens_.size() ? tokens_[i] : LuaToken{.partner = i}; }
  bool is_any(size_t i, std::initializer_list<std::string_view> codes) const {
    return std::ranges::any_of(codes, [&](std::string_view code) { return at(i).is(code); });
  }
  bool is_sequence(size_t i, std::initializer_list<std::string_view> codes) const {
    return std::ranges::all_of(codes, [&](std::string_view code) { return at(i++).is(code); });
  }
  bool ends_expression(size_t i) const {
    if (at(i).is_word()) return !is_any(i, {"and", "or"});
    return i == tokens_.size() || is_any(i, {",", ")", ";"});
  }
  /// Returns the index behind the expression at `i`, if that is exactly an element of `table`.
  std::optional<size_t> behind_element(size_t i, std::string_view table) const {
    const size_t end = at(i + 1).partner + 1;
    return is_sequence(i, {table, "["}) && ends_expression(end) ? std::optional(end) : std::nullopt;
  }

  /// Returns the indexes of the callbacks in all calls of redis.register_function.
  std::set<size_t> find_callbacks() const {
    std::set<size_t> found;
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (!is_any(i - 3, {"redis", "server"}) || !is_sequence(i - 2, {".", "register_function"}))
        continue;
      if (at(i).is("(") && at(i + 1).kind == LuaToken::Kind::kString && at(i + 2).is(","))
        found.insert(i + 3);
      if (is_sequence(i, {"{", "function_name", "="}) && is_sequence(i + 4, {",", "callback", "="}))
        found.insert(i + 7);
    }
    return found;
  }

  /// In a library, KEYS is the first parameter of the functions that only the server calls.
  void find_key_parameters() {
    const std::set<size_t> callbacks = find_callbacks();
    if (callbacks.empty()) return;
    std::set<std::string_view> used;  // the names that are not only defined and registered
    for (size_t i = 0; i < tokens_.size(); ++i) {
      const bool is_registered = callbacks.contains(i) && is_any(i + 1, {",", ")", "}"});
      if (at(i).is_word() && !is_registered && !at(i - 1).is("function")) used.insert(at(i).text);
    }
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (!at(i - 1).is("(") || !at(i).is_word()) continue;
      if ((at(i - 2).is("function") && callbacks.contains(i - 2)) ||
          (is_sequence(i - 4, {"local", "function"}) && !used.contains(at(i - 2).text))) {
        if (key_parameters_.empty()) keys_ = at(i).text;
        if (at(i).is(keys_)) key_parameters_.insert(i);
      }
    }
  }

  /// Returns the variables in the list that ends before `end`, the last one first. For a field,
  /// that is the variable of its table.
  std::vector<std::string_view> targets_before(size_t end) const {
    std::vector<std::string_view> names;
    for (size_t i = end - 1;; --i) {
      while (at(i).partner < i || at(i).kind == LuaToken::Kind::kString) i = at(i).partner - 1;
      const std::string_view name = at(i).is_word() && !at(i).is("in") ? at(i--).text : "";
      if (is_any(i, {".", ":"})) continue;
      names.push_back(name);
      if (!at(i).is(",")) return names;
    }
  }

  void note_assignment(size_t sign) {
    size_t value = sign + 1;
    if (is_sequence(value, {"unpack", "(", keys_, ")"}) && ends_expression(value + 4) &&
        !at(value + 4).is(",")) {
      for (const std::string_view name : targets_before(sign)) given_keys_.insert(name);
      return;
    }
    for (auto names = targets_before(sign); !names.empty(); names.pop_back()) {
      auto end = behind_element(value, keys_);
      (end ? given_keys_ : given_others_).insert(names.back());
      if (!end) end = behind_element(value, "ARGV");
      value = end && at(*end).is(",") ? *end + 1 : tokens_.size();
    }
  }

  void note_loop(size_t in) {
    const auto names = targets_before(in);
    const bool walks_keys = names.size() == 2 && is_any(in + 1, {"ipairs", "pairs"}) &&
                            is_sequence(in + 2, {"(", keys_, ")", "do"});
    if (walks_keys) given_keys_.insert(names.front());
    given_others_.insert(names.begin() + (walks_keys ? 1 : 0), names.end());
  }

  /// Notes the name and the parameters of a function. A method has the parameter `self`, too.
  void note_function(size_t i) {
    given_others_.insert("self");
    while (++i < tokens_.size() && !is_any(i, {")", "function"})) {
      if (!key_parameters_.contains(i)) given_others_.insert(at(i).text);
    }
  }

  bool only_reads_keys(size_t i) const {
    if (at(i + 1).is("[") || at(i - 1).is("#") || key_parameters_.contains(i)) return true;
    return at(i - 1).is("(") && is_any(i - 2, {"unpack", "ipairs", "pairs"}) &&
           !is_any(i - 3, {".", ":"}) && (at(i - 2).is("unpack") || at(i - 3).is("in"));
  }

  /// Returns the index behind the argument at `i`, if that gives only declared keys.
  std::optional<size_t> behind_keys(size_t i) const {
    if (is_sequence(i, {"unpack", "(", keys_}) && is_any(i + 3, {",", ")"}))
      return at(i + 1).partner + 1;
    const std::string_view name = at(i).text;
    if (at(i).is_word() && given_keys_.contains(name) && !given_others_.contains(name))
      return i + 1;
    return behind_element(i, keys_);
  }

  /// Returns true if the use of `redis` at `i` runs no command, or one on declared keys.
  bool is_known_call(size_t i) const {
    if (!at(i + 1).is(".")) return false;
    if (!is_any(i + 2, {"call", "pcall"})) return true;
    const auto count = leading_keys_of(at(i + 4));
    if (!at(i + 3).is("(") || !count) return false;
    size_t next = i + 5;
    for (uint32_t seen = 0; seen < *count && at(next).is(","); ++seen) {
      const auto end = behind_keys(next + 1);
      if (!end) return false;
      next = *end;
    }
    return is_any(next, {",", ")"});
  }

  std::span<const LuaToken> tokens_;
  std::string_view keys_ = "KEYS";
  std::set<size_t> key_parameters_;
  std::set<std::string_view> given_keys_;    // the variables that get a declared key somewhere
  std::set<std::string_view> given_others_;  // those that get another value somewhere
};

/// Returns true if `text` has only the bytes that are usual in the name of a key.
bool has_bytes_of_key(std::string_view text) {
  return text.size() >= 2 && std::ranges::all_of(text, [](unsigned char c) {
           return std::isalnum(c) != 0 ||
                  std::string_view(":_-./{}*@#|").contains(static_cast<char>(c));
         });
}

/// Returns true if the string at `i` may begin the name of a key. REQUIRES: it has two neighbours.
bool may_begin_key(std::span<const LuaToken> tokens, size_t i) {
  // In a format, the rest of the key follows from the first '%' on.
  const std::string_view text = tokens[i].text.substr(0, tokens[i].text.find('%'));
  if (text.starts_with(".*")) return false;  // a pattern of Lua
  return tokens[i].kind == LuaToken::Kind::kString && !tokens[i - 1].is("..") &&
         !tokens[i - 1].is("==") && !tokens[i - 1].is("~=") &&
         (looks_like_key(text) || (tokens[i + 1].is("..") && has_bytes_of_key(text)));
}

}  // namespace

bool looks_like_key(std::string_view text) {
  const std::string_view start = text.substr(0, 64);
  const size_t end = start.find_first_of(":*", 1);
  return end != start.npos && has_bytes_of_key(start.substr(0, end + 1)) &&
         !start.substr(end).starts_with(": ") && !start.substr(end).starts_with("://");
}

ScriptAnalysis analyze_script(std::string_view script) {
  const std::vector<LuaToken> tokens = lua_tokens(script.substr(0, kAnalyzedBytes));
  ScriptAnalysis analysis;
  analysis.uses_only_keys = script.size() <= kAnalyzedBytes && KeyFlow(tokens).uses_only_keys();
  for (const LuaToken& token : tokens) {
    if (analysis.key_counts.size() == kMaxKeyCounts) break;
    if (const auto count = leading_keys_of(token)) analysis.key_counts.emplace(token.text, *count);
  }
  for (size_t i = 1; i + 1 < tokens.size() && analysis.key_prefixes.size() < kMaxKeyPrefixes; ++i) {
    if (tokens[i].kind == LuaToken::Kind::kString && tokens[i].text.starts_with('*') &&
        !tokens[i - 1].is(".."))
      analysis.has_bare_star = true;
    if (may_begin_key(tokens, i))
      analysis.key_prefixes.insert(
          tokens[i].text.substr(0, std::min<size_t>(tokens[i].text.find('%'), 128)));
  }
  for (size_t i = 2; i < tokens.size(); ++i) {
    const bool counts = tokens[i - 2].is(",") && tokens[i - 1].is("#");  // for i = 1, #KEYS
    const bool walks = tokens[i - 2].is("ipairs") || tokens[i - 2].is("pairs");
    if (tokens[i].is("KEYS") && (counts || walks)) analysis.loops_over_keys = true;
  }
  const auto spells = [&tokens](std::initializer_list<std::string_view> names) {
    return std::ranges::any_of(tokens, [names](const LuaToken& token) {
      return token.kind == LuaToken::Kind::kString && wire::has_word(names, 0, token.text);
    });
  };
  analysis.uses_hidden_global = uses_hidden_global(tokens);
  analysis.names_all_keys = spells({"dbsize", "randomkey", "flushdb", "flushall"});
  analysis.lists_keys = spells({"keys", "scan"});
  analysis.may_delete_members =
      spells({"del", "unlink"}) &&
      spells({"smembers", "sscan", "spop", "sunion", "sinter", "zrange", "zrangebyscore", "lrange",
              "hkeys", "hvals"}) &&
      std::ranges::none_of(tokens, [](const LuaToken& token) { return token.is(".."); });
  return analysis;
}

}  // namespace quorate::redis
