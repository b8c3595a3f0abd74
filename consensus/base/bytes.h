// Writes and reads little-endian bytes. ByteReader never reads past the end of its input: the first
// missing field fails that read and all later reads, so the caller checks only once.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace quorate::base {

static_assert(std::endian::native == std::endian::little, "numbers are copied without swapping");

template <class Number>
void put(std::string& out, Number value) {
  char bytes[sizeof value];
  std::memcpy(bytes, &value, sizeof value);
  out.append(bytes, sizeof value);
}

/// Appends the length (u32), then the bytes.
inline void put_bytes(std::string& out, std::string_view bytes) {
  put(out, static_cast<uint32_t>(bytes.size()));
  out.append(bytes);
}

/// An unaligned load or store is one instruction on common processors.
inline uint32_t load_u32(const char* bytes) {
  uint32_t word;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

inline void store_u32(char* bytes, uint32_t word) { std::memcpy(bytes, &word, sizeof word); }

class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : left_(bytes) {}

  template <class Number>
  Number get() {
    Number value{};
    const std::string_view bytes = take(sizeof value);
    if (bytes.size() == sizeof value) std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }

  std::string_view get_bytes() { return take(get<uint32_t>()); }

  /// Returns the next `count` bytes. If fewer are left, returns an empty view and sets failed().
  std::string_view take(size_t count) {
    if (count > left_.size()) {
      failed_ = true;
      left_ = {};
      return {};
    }
    const std::string_view taken = left_.substr(0, count);
    left_.remove_prefix(count);
    return taken;
  }

  size_t left() const { return left_.size(); }
  bool failed() const { return failed_; }
  /// Returns true if every field was present and no byte is left over.
  bool finished() const { return !failed_ && left_.empty(); }

 private:
  std::string_view left_;
  bool failed_ = false;
};

}  // namespace quorate::base
