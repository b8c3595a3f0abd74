// RdbReader: reads the numbers, strings and listpack entries of which a DUMP consists.
//
// Pure. After bytes that are malformed or end too early, ok() is false and every read returns zero
// or nothing. Called by dump_format.cpp.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::redis {

class RdbReader {
 public:
  /// A compressed string that expands to more bytes is malformed.
  static constexpr uint64_t kLargestExpansion = 64u << 20;

  explicit RdbReader(std::string_view bytes) : rest_(bytes) {}

  bool ok() const { return ok_; }
  std::string_view rest() const { return rest_; }

  std::string_view take(uint64_t count);
  /// REQUIRES: `size` is at most 8 bytes.
  uint64_t little_endian(unsigned size);
  /// A length or a counter.
  uint64_t number();
  void skip_string();
  /// A string that is not stored as an integer; expanded if it is compressed.
  std::string blob();
  /// One entry of a listpack; an integer as its decimal text.
  std::string listpack_entry();

 private:
  unsigned byte() { return static_cast<unsigned>(little_endian(1)); }
  std::string expand_lzf(uint64_t size);
  std::string listpack_value();
  void fail() {
    ok_ = false;
    rest_ = {};
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace quorate::redis
