// Writes RESP. Every function appends to a string, which the caller reuses.
#pragma once

#include <charconv>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::wire {

inline void append_header(std::string& out, char type, int64_t value) {
  char line[24] = {type};
  char* end = std::to_chars(line + 1, line + sizeof line - 2, value).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(line, static_cast<size_t>(end - line));
}

inline void append_integer(std::string& out, int64_t value) { append_header(out, ':', value); }
inline void append_array(std::string& out, size_t count) {
  append_header(out, '*', static_cast<int64_t>(count));
}
inline void append_bulk(std::string& out, std::string_view bytes) {
  append_header(out, '$', static_cast<int64_t>(bytes.size()));
  out.append(bytes);
  out.push_back('\r');
  out.push_back('\n');
}
inline void append_simple(std::string& out, std::string_view text) {
  out.append(1, '+').append(text).append("\r\n");
}

/// Appends an error. `text` includes the code ("ERR …"). CR and LF become spaces, as in
/// redis-server.
inline void append_error(std::string& out, std::string_view text) {
  out.push_back('-');
  for (const char c : text) out.push_back(c == '\r' || c == '\n' ? ' ' : c);
  out.append("\r\n");
}

/// Appends the header of a map of `count` pairs. RESP2 gets an array of twice that length.
inline void append_map(std::string& out, size_t count, bool resp3) {
  if (resp3) {
    append_header(out, '%', static_cast<int64_t>(count));
  } else {
    append_array(out, count * 2);
  }
}
inline void append_null(std::string& out, bool resp3) { out.append(resp3 ? "_\r\n" : "$-1\r\n"); }
inline std::string_view null_array(bool resp3) { return resp3 ? "_\r\n" : "*-1\r\n"; }

/// Appends one pair of a map.
inline void append_pair(std::string& out, std::string_view name, std::string_view value) {
  append_bulk(out, name);
  append_bulk(out, value);
}
void append_pair(std::string& out, std::string_view name, std::integral auto value) {
  append_bulk(out, name);
  append_integer(out, static_cast<int64_t>(value));
}
/// Appends a container of strings as an array of bulks.
void append_bulks(std::string& out, const auto& strings) {
  append_array(out, strings.size());
  for (const std::string_view one : strings) append_bulk(out, one);
}

/// Appends text for humans: a verbatim string in RESP3, a bulk in RESP2.
inline void append_verbatim(std::string& out, std::string_view text, bool resp3) {
  if (!resp3) return append_bulk(out, text);
  append_header(out, '=', static_cast<int64_t>(text.size() + 4));
  out.append("txt:").append(text).append("\r\n");
}

/// Appends a command as an array of bulks.
inline void append_command(std::string& out, std::span<const std::string_view> arguments) {
  append_bulks(out, arguments);
}
inline void append_command(std::string& out, std::initializer_list<std::string_view> arguments) {
  append_command(out, std::span(arguments.begin(), arguments.size()));
}
/// Returns a command as an array of bulks.
inline std::string encode_command(std::initializer_list<std::string_view> arguments) {
  std::string out;
  append_command(out, arguments);
  return out;
}

}  // namespace quorate::wire
