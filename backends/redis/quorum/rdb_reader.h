// RdbReader: reads the numbers, strings and listpack entries of a DUMP.
//
// After malformed or truncated input, ok() is false and every read returns zero or an empty string.
// The caller is dump_format.cpp.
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
  /// Reads a length or a counter.
  uint64_t number();
  void skip_string();
  /// Reads a string that is not stored as an integer, and decompresses it if necessary.
  std::string blob();
  /// Reads one entry of a listpack. An integer becomes its decimal text.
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
