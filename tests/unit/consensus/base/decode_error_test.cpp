#include "consensus/base/decode_error.h"

#include <doctest/doctest.h>

#include <string_view>

namespace quorate::base {
namespace {

TEST_CASE("each error of a decoder has its words") {
  CHECK(std::string_view(to_string(DecodeError::kTruncated)) == "truncated");
  CHECK(std::string_view(to_string(DecodeError::kUnknownVersion)) == "unknown version");
  CHECK(std::string_view(to_string(DecodeError::kUnknownKind)) == "unknown kind");
  CHECK(std::string_view(to_string(DecodeError::kMalformed)) == "malformed");
}

}  // namespace
}  // namespace quorate::base
