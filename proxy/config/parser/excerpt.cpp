#include "proxy/config/parser/excerpt.h"

#include <algorithm>
#include <vector>

#include "consensus/base/text.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/utf8.h"

namespace quorate::config {
namespace {

constexpr std::string_view kEllipsis = "\xE2\x80\xA6";
constexpr size_t kWidest = 120;  // code points of a line that are shown

// One displayed code point, and its column in the original line.
struct Glyph {
  std::string text;
  uint32_t column = 0;  // from 1
};

std::vector<Glyph> glyphs_of(std::string_view line) {
  std::vector<Glyph> glyphs;
  uint32_t column = 0;
  while (!line.empty()) {
    const size_t length = std::max<size_t>(code_point_length(line), 1);
    glyphs.push_back({printable(line.substr(0, length)), ++column});
    line.remove_prefix(length);
  }
  return glyphs;
}

bool is_key_character(std::string_view glyph) { return base::is_name_character(glyph[0]); }

size_t skip_blanks(const std::vector<Glyph>& glyphs, size_t at) {
  while (at < glyphs.size() && glyphs[at].text == " ") ++at;
  return at;
}

// Returns the end of the value that begins at `at`: after the closing quote, or before the
// delimiter of a bare value. An unclosed string runs to the end of the line.
size_t value_end(const std::vector<Glyph>& glyphs, size_t at) {
  const std::string& quote = glyphs[at].text;
  if (quote != "\"" && quote != "'") {
    while (at < glyphs.size() && glyphs[at].text != " " && glyphs[at].text != "," &&
           glyphs[at].text != "}") {
      ++at;
    }
    return at;
  }
  for (size_t i = at + 1; i < glyphs.size(); ++i) {
    if (glyphs[i].text == "\\" && quote == "\"") {
      ++i;
    } else if (glyphs[i].text == quote) {
      // Three quotes open a multi-line string, which takes the rest of the line.
      const bool triple = i == at + 1 && i + 1 < glyphs.size() && glyphs[i + 1].text == quote;
      return triple ? glyphs.size() : i + 1;
    }
  }
  return glyphs.size();
}

// "${env:NAME}" and "${file:/path}" do not reveal a password, so they need no mask.
bool is_reference(const std::vector<Glyph>& glyphs, size_t begin, size_t end) {
  std::string text;
  for (size_t i = begin + 1; i + 1 < end; ++i) text += glyphs[i].text;
  return (text.starts_with("${env:") || text.starts_with("${file:")) &&
         text.find('}') == text.size() - 1 && glyphs[end - 1].text == glyphs[begin].text;
}

// Returns true if the value that follows `at` is the content of a PEM file, and so may be a key.
bool is_pem(const std::vector<Glyph>& glyphs, size_t at) {
  constexpr size_t kLookAhead = 32;
  std::string text;
  for (size_t i = at; i < std::min(at + kLookAhead, glyphs.size()); ++i) text += glyphs[i].text;
  return text.contains("-----BEGIN");
}

// If "://" ends before `at`, returns the end of the URL's part that may have a password: its last
// "@", or the end of a URL with a query. Otherwise returns `at`.
size_t login_end(const std::vector<Glyph>& glyphs, size_t at) {
  if (at < 3 || glyphs[at - 3].text + glyphs[at - 2].text + glyphs[at - 1].text != "://") return at;
  size_t quote = at - 1;
  while (quote > 0 && glyphs[quote].text != "\"" && glyphs[quote].text != "'") --quote;
  const bool is_quoted = glyphs[quote].text == "\"" || glyphs[quote].text == "'";
  const size_t last = is_quoted ? std::max(value_end(glyphs, quote), at + 1) - 1 : glyphs.size();
  size_t end = at;
  for (size_t i = at; i < last; ++i) {
    if (glyphs[i].text == "?") return last;
    if (glyphs[i].text == "@") end = i;
  }
  return end;
}

// Replaces the value of every password on the line by a mask of fixed width.
std::vector<Glyph> masked(const std::vector<Glyph>& glyphs) {
  std::vector<Glyph> shown;
  std::string key;
  bool key_ended = false;
  for (size_t i = 0; i < glyphs.size();) {
    const std::string& text = glyphs[i].text;
    shown.push_back(glyphs[i++]);
    if (const size_t login = login_end(glyphs, i); login != i) {
      for (char c : kMask) shown.push_back({std::string(1, c), glyphs[i].column});
      i = login;
    } else if (is_key_character(text)) {
      if (key_ended) key.clear();
      key_ended = false;
      key += text;
    } else if (text == "=" && (looks_like_password(key) || is_pem(glyphs, i))) {
      const size_t begin = skip_blanks(glyphs, i);
      while (i < begin) shown.push_back(glyphs[i++]);
      if (begin == glyphs.size()) break;
      const size_t end = value_end(glyphs, begin);
      const std::string& quote = glyphs[begin].text;
      const bool empty = end == begin + 2 && glyphs[begin + 1].text == quote;
      if (empty || quote == "#" || is_reference(glyphs, begin, end)) {
        while (i < end) shown.push_back(glyphs[i++]);
        key.clear();
        continue;
      }
      for (char c : kMask) shown.push_back({std::string(1, c), glyphs[begin].column});
      i = end;
      key.clear();
    } else {
      key_ended = true;
    }
  }
  return shown;
}

/// A key that is cut short, or is written in another alphabet, still reveals most of itself.
bool resembles_key(std::string_view word) {
  const auto count = [word](char first, char last) {
    return std::ranges::count_if(word, [=](char c) { return c >= first && c <= last; });
  };
  const bool is_hexadecimal = word.find_first_not_of("0123456789abcdefABCDEF") == word.npos;
  const bool is_mixed = count('A', 'Z') >= 4 && count('a', 'z') >= 4;
  return is_hexadecimal ? word.size() == 64
                        : word.size() >= 32 && is_mixed && !word.starts_with('/');
}

std::string without_keys(std::string_view text, bool masks_similar) {
  constexpr size_t kKeyDigits = 43;  // of 32 bytes in base64, before the "="
  const auto is_digit = [](char c) { return base::is_name_character(c) || c == '+' || c == '/'; };
  std::string shown(text);
  for (auto begin = shown.begin(); begin != shown.end();) {
    const auto end = std::find_if_not(begin, shown.end(), is_digit);
    const std::string_view word(begin, end);
    const bool is_key = word.size() >= kKeyDigits && end != shown.end() && *end == '=';
    if (is_key || (masks_similar && resembles_key(word))) std::fill(begin, end, '*');
    begin = std::find_if(end, shown.end(), is_digit);
  }
  return shown;
}

}  // namespace

std::string without_encryption_keys(std::string_view message) {
  return without_keys(message, /*masks_similar=*/false);
}

bool looks_like_password(std::string_view key) {
  const std::string lower = base::lower(key);
  return lower.contains("pass") || lower.contains("secret") || lower.contains("auth") ||
         edit_distance(lower, "password") <= 2;
}

Excerpt make_excerpt(std::string_view line, uint32_t column, uint32_t end_column) {
  const std::vector<Glyph> glyphs = masked(glyphs_of(without_keys(line, /*masks_similar=*/true)));
  const auto at_or_behind = [&](uint32_t wanted) {
    const auto found = std::find_if(glyphs.begin(), glyphs.end(),
                                    [&](const Glyph& glyph) { return glyph.column >= wanted; });
    return static_cast<size_t>(found - glyphs.begin());
  };
  const size_t caret = at_or_behind(column);
  size_t caret_end = std::max(at_or_behind(end_column), caret + 1);

  // A long line is cut to a window that starts shortly before the caret.
  size_t from = 0;
  size_t to = glyphs.size();
  if (glyphs.size() > kWidest) {
    from = caret > kWidest / 3 ? std::min(caret - kWidest / 3, glyphs.size() - kWidest) : 0;
    to = std::min(from + kWidest, glyphs.size());
    caret_end = std::min(caret_end, std::max(to, caret + 1));
  }
  Excerpt excerpt;
  if (from > 0) excerpt.text += kEllipsis;
  for (size_t i = from; i < to; ++i) excerpt.text += glyphs[i].text;
  if (to < glyphs.size()) excerpt.text += kEllipsis;
  while (!excerpt.text.empty() && excerpt.text.back() == ' ') excerpt.text.pop_back();
  excerpt.caret = static_cast<uint32_t>(caret - from + (from > 0 ? 1 : 0));
  excerpt.caret_length = static_cast<uint32_t>(caret_end - caret);
  return excerpt;
}

}  // namespace quorate::config
