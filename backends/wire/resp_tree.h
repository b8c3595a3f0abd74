// RespTree: a whole reply of Redis as a tree. All code outside the data path reads replies in this
// form, and compares no raw bytes. The parser allocates, and recurses to a bounded depth.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::wire {

struct RespTree {
  enum class Kind : uint8_t { kText, kError, kInteger, kArray, kNil };

  Kind kind = Kind::kNil;
  bool is_bulk = false;  ///< a kText is a bulk string, and not a simple one
  int64_t integer = 0;
  std::string text{};  ///< the content of a string or an error, or the digits of an integer
  std::vector<RespTree> elements{};

  /// Returns true for an error whose text begins with `start`, such as "NOPERM".
  bool is_error(std::string_view start = {}) const {
    return kind == Kind::kError && text.starts_with(start);
  }
  bool is_text() const { return kind == Kind::kText; }
  bool is_ok() const { return is_text() && !is_bulk && text == "OK"; }
  /// Returns the value behind `name` in an array of names and values, or nullptr.
  const RespTree* find(std::string_view name) const;
  /// Returns the text of that value, or "".
  std::string_view text_of(std::string_view name) const;
  /// Returns an unexpected reply for a message: the text of an error, or else its first line in
  /// RESP.
  std::string summary() const;
};

/// Returns nullopt unless `bytes` are exactly one reply of at most 10 levels and 2^20 elements.
/// Allocates only for elements that are present.
std::optional<RespTree> parse_resp_tree(std::string_view bytes);
/// Like parse_resp_tree(), but any other bytes give the error "the reply is not RESP2".
RespTree tree_of(std::string_view reply);
/// Works like RespTree::is_error(), for a reply of RESP2 or RESP3 that is not needed as a tree.
bool is_error(std::string_view reply, std::string_view start = {});
/// Returns true if a whole reply is a bulk string, and not nil. Copies nothing.
bool is_bulk(std::string_view reply);

}  // namespace quorate::wire
