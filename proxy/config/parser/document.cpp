#include "proxy/config/parser/document.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "proxy/config/parser/syntax.h"
#include "proxy/config/utf8.h"

// toml++ 3.3 has assertions that a bad file can trigger ("[.x]" is enough). Under NDEBUG they
// become compiler assumptions, which is worse. A proper error check follows each assertion, so this
// file disables them in every build. The library's functions are inline; a private namespace keeps
// the linker from choosing a copy that was built with other settings.
#undef NDEBUG
#define TOML_ASSERT(expression) static_cast<void>(0)
#define TOML_EXCEPTIONS 0
#define TOML_ENABLE_FORMATTERS 0
#define TOML_ENABLE_WINDOWS_COMPAT 0
#define toml quorate_toml
#include <toml++/toml.h>

namespace quorate::config {
namespace {

// Keeps three kinds of input away from toml++ 3.3:
// - A key with thousands of dots becomes as many nested tables, and overflows the stack.
// - A non-ASCII character reaches __builtin_unreachable() in the parser's test for whitespace.
//   The test runs outside strings, and after a backslash that ends a line.
// - Broken UTF-8 is rejected, but reported up to 32 bytes away from its location.
//
// Only the parser knows where strings end. So the parser first gets an ASCII image of the text, and
// gets the real text only if the image is valid.

constexpr size_t kMaxDots = 100;

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

/// Returns true if `c` can appear between two dots of a key.
bool in_key(char c) {
  return base::is_name_character(c) || c == '"' || c == '\'' || c == ' ' || c == '\t';
}

/// Returns the first broken UTF-8, key with too many dots, or non-ASCII line continuation.
std::optional<SyntaxError> find_unparsable(std::string_view text) {
  uint32_t line = 1;
  uint32_t column = 1;
  size_t dots = 0;
  bool escaping = false;  // after an unescaped backslash and optional whitespace
  bool folding = false;   // like `escaping`, and the whitespace included a line break
  for (size_t at = 0; at < text.size();) {
    const Location here{line, column, line, column + 1};
    const size_t length = code_point_length(text.substr(at));
    const char c = text[at];
    if (length == 0) return SyntaxError{here, "syntax: this is not UTF-8"};
    if (length > 1 && folding) {
      return SyntaxError{here, "syntax: only ASCII can follow a backslash at the end of a line"};
    }
    if (c == '.' && ++dots > kMaxDots) {
      return SyntaxError{here, "syntax: a key with too many dots"};
    }
    if (c != '.' && !in_key(c)) dots = 0;
    folding = is_blank(c) && (folding || (escaping && c == '\n'));
    escaping = c == '\\' ? !escaping : escaping && is_blank(c);
    ++column;
    if (c == '\n') {
      ++line;
      column = 1;
    }
    at += length;
  }
  return std::nullopt;
}

/// Returns the text with "?" for every non-ASCII code point. A "?" is also valid only in strings
/// and comments, and all locations stay the same. REQUIRES: valid UTF-8.
std::string ascii_image(std::string_view text) {
  std::string image;
  image.reserve(text.size());
  while (!text.empty()) {
    const size_t length = code_point_length(text);
    ASSERT(length > 0);
    image += length == 1 ? text[0] : '?';
    text.remove_prefix(length);
  }
  return image;
}

Location location_of(const toml::source_region& region) {
  return {region.begin.line, region.begin.column, region.end.line, region.end.column};
}

// Each duplicate key costs another parse of the text.
constexpr size_t kMaxRepetitions = 20;

Value copy(const toml::node& node);

Table copy_table(const toml::table& source) {
  Table table;
  table.entries.reserve(source.size());
  for (const auto& [key, node] : source) {
    table.entries.push_back({std::string(key.str()), location_of(key.source()), copy(node)});
  }
  std::stable_sort(table.entries.begin(), table.entries.end(), [](const Entry& a, const Entry& b) {
    return std::tie(a.key_location.line, a.key_location.column) <
           std::tie(b.key_location.line, b.key_location.column);
  });
  return table;
}

Value copy(const toml::node& node) {
  Value value{location_of(node.source()), DateTime{}};
  if (const auto* table = node.as_table()) {
    value.content = copy_table(*table);
  } else if (const auto* array = node.as_array()) {
    Array elements;
    elements.reserve(array->size());
    for (const auto& element : *array) elements.push_back(copy(element));
    value.content = std::move(elements);
  } else if (const auto* text = node.as_string()) {
    value.content = text->get();
  } else if (const auto* integer = node.as_integer()) {
    value.content = integer->get();
  } else if (const auto* number = node.as_floating_point()) {
    value.content = number->get();
  } else if (const auto* boolean = node.as_boolean()) {
    value.content = boolean->get();
  }
  return value;
}

size_t offset_of(std::string_view text, uint32_t line, uint32_t column) {
  size_t at = 0;
  for (; line > 1; --line) at = text.find('\n', at) + 1;
  for (; column > 1; --column) at += code_point_length(text.substr(at));
  return at;
}

// Renames the key to an unused name of the same length. Returns false if no such name is found.
bool rename_key(std::string& text, const Location& key) {
  const size_t begin = offset_of(text, key.line, key.column);
  const size_t size = key.end_column - key.column;
  constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
  for (const char first : kLetters) {
    for (const char last : kLetters) {
      std::string name(size, first);
      name.back() = last;
      if (text.contains(name)) continue;
      text.replace(begin, size, name);
      return true;
    }
  }
  return false;
}

void remove_key(Table& table, const Location& location);

void remove_key(Value& value, const Location& location) {
  if (auto* table = std::get_if<Table>(&value.content)) remove_key(*table, location);
  if (auto* array = std::get_if<Array>(&value.content)) {
    for (Value& element : *array) remove_key(element, location);
  }
}

void remove_key(Table& table, const Location& location) {
  std::erase_if(table.entries, [&](const Entry& entry) { return entry.key_location == location; });
  for (Entry& entry : table.entries) remove_key(entry.value, location);
}

}  // namespace

const Entry* Table::find(std::string_view key) const {
  const auto found = std::ranges::find(entries, key, &Entry::key);
  return found != entries.end() ? &*found : nullptr;
}

std::string_view Value::kind() const {
  constexpr std::string_view kKinds[] = {
      "true or false", "a whole number", "a number with a fraction", "a string", "a date or time",
      "a list",        "a table"};
  return kKinds[content.index()];
}

base::Result<Document, std::vector<SyntaxError>> parse_document(std::string_view text) {
  if (text.size() > kLargestDocument) {
    return base::Failure{std::vector{SyntaxError{{}, "the file is larger than 1 MiB"}}};
  }
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  if (auto unparsable = find_unparsable(text)) {
    return base::Failure{std::vector{std::move(*unparsable)}};
  }
  std::string readable(text);
  std::vector<SyntaxError> errors;
  std::pair<uint32_t, uint32_t> last;  // line and column
  while (true) {
    const std::string image = ascii_image(readable);
    toml::parse_result result = toml::parse(image);
    if (result && image != readable) result = toml::parse(readable);
    if (result) {
      Table table = copy_table(result.table());
      for (const SyntaxError& repetition : errors) remove_key(table, repetition.location);
      return Document{std::move(table), std::move(errors)};
    }
    const auto& begin = result.error().source().begin;
    // A second error at the same location means that the wrong text was renamed.
    const std::pair<uint32_t, uint32_t> here(begin.line, begin.column);
    if (std::exchange(last, here) == here) return base::Failure{std::move(errors)};
    errors.push_back(
        explain_syntax_error(readable, begin.line, begin.column, result.error().description()));
    const bool goes_on = errors.back().repeats_key && errors.size() < kMaxRepetitions &&
                         rename_key(readable, errors.back().location);
    if (!goes_on) return base::Failure{std::move(errors)};
  }
}

}  // namespace quorate::config
