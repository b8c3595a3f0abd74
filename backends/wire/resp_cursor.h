// RespCursor: reads complete RESP3 replies element by element, without allocation. It suits replies
// of a known shape, and validates the bytes as it reads them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::wire {

struct RespElement {
  char type = 0;      ///< as on the wire: '+' '-' ':' '$' '*' '%' '~' '_' '#' ',' '(' '=' '!' '>'
  int64_t count = 0;  ///< the elements of an aggregate, or the pairs of a map; -1 gives type '_'
  std::string_view text;  ///< a line without its type byte, or the bytes of a bulk

  bool is_nil() const { return type == '_'; }
  bool is_bulk() const { return type == '$'; }
  bool is_array() const { return type == '*'; }
  bool is_error() const { return type == '-' || type == '!'; }
};

class RespCursor {
 public:
  explicit RespCursor(std::string_view bytes) : rest_(bytes) {}

  bool at_end() const { return rest_.empty(); }
  std::string_view rest() const { return rest_; }

  /// Returns false at the end or on malformed input. Reads one element, or an aggregate's header.
  bool read(RespElement& element);
  /// Returns the bytes of the next whole reply and skips it, or "" at the end or on malformed
  /// input.
  std::string_view skip();

 private:
  /// Reads the most common element without a search. Returns false for any other.
  bool read_short_bulk(RespElement& element);

  std::string_view rest_;
};

/// Returns nullopt unless `reply` is exactly one bulk string, with its length in canonical form.
std::optional<std::string_view> text_of_bulk(std::string_view reply);

}  // namespace quorate::wire
