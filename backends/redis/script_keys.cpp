#include "backends/redis/script_keys.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "backends/wire/redis_commands.h"
#include "consensus/base/text.h"

namespace quorate::redis {
namespace {

constexpr size_t kMaxScriptKeys = 8;
constexpr size_t kMaxKeyTerms = 4;
constexpr size_t kLongestKeyLiteral = 64;
constexpr size_t kLongestSpelledKey = 1024;
/// The bytes of each call that are read. The limit keeps the search linear for any text.
constexpr size_t kLongestCallStart = 512;

/// Reads the arguments of one call.
class LuaArguments {
 public:
  explicit LuaArguments(std::string_view text) : rest_(text) {}

  /// Returns true and skips `token` if it comes next.
  bool take(std::string_view token) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  /// Returns nothing unless a short string without escapes comes next.
  std::optional<std::string_view> literal() {
    for (const std::string_view quote : {"'", "\""}) {
      if (!take(quote)) continue;
      const auto text = until(quote);
      const bool is_plain = text && text->find('\\') == std::string_view::npos;
      return is_plain ? text : std::nullopt;
    }
    return std::nullopt;
  }

  std::optional<ScriptKey::Term> term() {
    using enum ScriptKey::Term::Kind;
    const bool is_keys = take("KEYS[");
    if (is_keys || take("ARGV[")) {
      const auto index = base::parse_integer<size_t>(until("]").value_or(""));
      if (index.value_or(0) == 0) return std::nullopt;
      return ScriptKey::Term{.kind = is_keys ? kKeys : kArgv, .index = *index};
    }
    const auto text = literal();
    if (!text) return std::nullopt;
    return ScriptKey::Term{.literal = std::string(*text)};
  }

  /// Returns false at the end of the call. Otherwise skips to the start of the next argument.
  bool skip_argument() {
    size_t depth = 0;
    while (!rest_.empty()) {
      if (depth == 0 && take(",")) return true;
      if (take("(")) {
        ++depth;
      } else if (take(")")) {
        if (depth-- == 0) return false;
      } else if (rest_.starts_with('\'') || rest_.starts_with('"')) {
        if (!literal()) return false;
      } else if (!rest_.empty()) {
        rest_.remove_prefix(1);
      }
    }
    return false;
  }

 private:
  std::optional<std::string_view> until(std::string_view end) {
    const size_t size = rest_.substr(0, kLongestKeyLiteral + 1).find(end);
    if (size == std::string_view::npos) return std::nullopt;
    const std::string_view text = rest_.substr(0, size);
    rest_.remove_prefix(size + end.size());
    return text;
  }

  std::string_view rest_;
};

/// Returns true if the first argument of the command is a key.
bool begins_with_key(std::string_view name) {
  const wire::CommandSpec* spec = wire::find_command(name);
  if (spec == nullptr || spec->key_spec_count == 0) return false;
  const wire::KeySpec& first = spec->key_specs().front();
  return first.begin.kind == wire::BeginSearch::Kind::kIndex && first.begin.position == 1 &&
         first.find.kind == wire::FindKeys::Kind::kRange &&
         !first.flags.has(wire::KeyFlag::kNotKey);
}

/// Returns nothing unless the next argument begins with terms. Reads the comma behind it, too.
std::optional<ScriptKey> read_key(LuaArguments& arguments) {
  ScriptKey key;
  while (key.terms.size() < kMaxKeyTerms) {
    auto term = arguments.term();
    if (!term) break;
    key.terms.push_back(*std::move(term));
    if (arguments.take("..")) continue;
    key.is_whole = arguments.take(",") || arguments.take(")");
    if (!key.is_whole) return std::nullopt;  // another operator, such as "or"
    break;
  }
  if (key.terms.empty()) return std::nullopt;
  return key;
}

bool is_declared(const ScriptKey& key) {
  return key.is_whole && key.terms.size() == 1 && key.terms[0].kind == ScriptKey::Term::Kind::kKeys;
}

void add_key(std::vector<ScriptKey>& keys, ScriptKey key) {
  if (keys.size() < kMaxScriptKeys && std::ranges::find(keys, key) == keys.end()) {
    keys.push_back(std::move(key));
  }
}

void add_sort_patterns(LuaArguments& arguments, std::vector<ScriptKey>& keys) {
  while (arguments.skip_argument()) {
    LuaArguments option = arguments;
    const std::string word = base::lower(option.literal().value_or(""));
    if ((word != "by" && word != "get") || !option.take(",")) continue;
    if (auto pattern = read_key(option)) {
      pattern->is_pattern = true;
      add_key(keys, *std::move(pattern));
    }
  }
}

/// `call` is the text behind the name of the called function.
void add_keys_of_call(std::string_view call, std::vector<ScriptKey>& keys) {
  LuaArguments arguments(call.substr(0, kLongestCallStart));
  const auto name = arguments.take("(") ? arguments.literal() : std::nullopt;
  if (!name || !begins_with_key(*name) || !arguments.take(",")) return;
  LuaArguments first = arguments;
  if (auto key = read_key(first); key && !is_declared(*key)) add_key(keys, *std::move(key));
  if (base::equal_ignoring_case(*name, "sort") || base::equal_ignoring_case(*name, "sort_ro")) {
    add_sort_patterns(arguments, keys);
  }
}

}  // namespace

bool ScriptKey::spell(std::span<const std::string_view> keys,
                      std::span<const std::string_view> argv, std::string& out) const {
  out.clear();
  for (const Term& term : terms) {
    const auto words = term.kind == Term::Kind::kKeys ? keys : argv;
    if (term.index > words.size()) return false;
    const std::string_view text =
        term.index == 0 ? std::string_view(term.literal) : words[term.index - 1];
    if (out.size() + text.size() > kLongestSpelledKey) return false;
    out.append(text);
  }
  return true;
}

std::vector<ScriptKey> keys_in_script(std::string_view script) {
  constexpr std::string_view kCall = "call";
  std::vector<ScriptKey> keys;
  for (size_t at = script.find(kCall); at != std::string_view::npos && keys.size() < kMaxScriptKeys;
       at = script.find(kCall, at + kCall.size())) {
    const std::string_view before = script.substr(0, at);
    if (!before.ends_with('.') && !before.ends_with(".p")) continue;
    add_keys_of_call(script.substr(at + kCall.size()), keys);
  }
  return keys;
}

}  // namespace quorate::redis
