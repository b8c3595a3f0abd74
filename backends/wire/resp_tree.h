// RespTree: a whole RESP2 reply as a tree, with views into the input. The parser allocates, and
// recurses to a bounded depth, so only the control path uses it.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "consensus/base/result.h"

namespace quorate::wire {

struct RespTree {
  enum class Kind : uint8_t { kText, kError, kInteger, kArray, kNil };

  Kind kind = Kind::kNil;
  int64_t integer = 0;
  std::string_view text;  ///< the content of a simple string, bulk string or error
  std::vector<RespTree> elements;
};

enum class RespTreeError : uint8_t { kIncomplete, kMalformed };

/// Parses exactly one reply of at most 10 levels and 2^20 elements. Allocates only for elements
/// that are present.
base::Result<RespTree, RespTreeError> parse_resp_tree(std::string_view bytes);

}  // namespace quorate::wire
