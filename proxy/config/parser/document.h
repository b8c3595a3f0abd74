// TOML as an ordered tree with locations. Only document.cpp includes toml++. The parsed tree is
// copied into plain values in file order (toml++ sorts by name), so messages come in file order
// too.
//
// This layer does not know which keys exist. load.cpp calls it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/syntax.h"

namespace quorate::config {

struct Value;
struct Entry;

using Array = std::vector<Value>;

struct Table {
  std::vector<Entry> entries;  ///< in file order

  const Entry* find(std::string_view key) const;
};

/// A date or a time. No key accepts this type.
struct DateTime {};

struct Value {
  Location location;
  std::variant<bool, int64_t, double, std::string, DateTime, Array, Table> content;

  const Table* table() const { return std::get_if<Table>(&content); }
  const Array* array() const { return std::get_if<Array>(&content); }
  /// Returns the type's name for messages: "a string", "a whole number", …
  std::string_view kind() const;
};

struct Entry {
  std::string key;
  Location key_location;  ///< for [a.b], that of "b" in the header
  Value value;
};

/// The largest configuration file that is read, in bytes.
inline constexpr size_t kLargestDocument = 1 << 20;

struct Document {
  Table table;                           ///< a duplicate key keeps its first value
  std::vector<SyntaxError> repetitions;  ///< one error for each duplicate key
};

/// Returns the document, or the first syntax error together with the duplicate keys before it.
base::Result<Document, std::vector<SyntaxError>> parse_document(std::string_view text);

}  // namespace quorate::config
