#include "backends/redis/quorum/rdb_reader.h"

namespace quorate::redis {
namespace {

// The first bytes of specially encoded strings.
constexpr unsigned kRdbInt8 = 0xc0;  // the next two values stand for 16 and 32 bits
constexpr unsigned kRdbCompressed = 0xc3;

/// Returns the decimal text of a two's complement number of `bits` bits.
std::string signed_text(uint64_t value, unsigned bits) {
  return std::to_string(static_cast<int64_t>(value << (64 - bits)) >> (64 - bits));
}

}  // namespace

std::string_view RdbReader::take(uint64_t count) {
  if (count > rest_.size()) fail();
  const std::string_view taken = rest_.substr(0, count);
  rest_.remove_prefix(taken.size());
  return taken;
}

uint64_t RdbReader::little_endian(unsigned size) {
  const std::string_view bytes = take(size);
  uint64_t value = 0;
  for (size_t i = bytes.size(); i-- > 0;) value = value << 8 | static_cast<uint8_t>(bytes[i]);
  return value;
}

uint64_t RdbReader::number() {
  const unsigned first = byte();
  if (first < 0x40) return first;
  if (first < 0x80) return (first & 0x3f) << 8 | byte();
  if (first > 0x81) fail();
  uint64_t value = 0;
  for (const char next : take(first == 0x80 ? 4 : 8)) {
    value = value << 8 | static_cast<uint8_t>(next);
  }
  return value;
}

void RdbReader::skip_string() {
  const unsigned first = RdbReader(rest_).byte();
  if (first == kRdbCompressed) {
    byte();
    const uint64_t stored = number();
    number();
    take(stored);
  } else if (first >= kRdbInt8 && first < kRdbCompressed) {
    take(1 + (uint64_t{1} << (first - kRdbInt8)));
  } else {
    take(number());
  }
}

std::string RdbReader::blob() {
  if (RdbReader(rest_).byte() != kRdbCompressed) return std::string(take(number()));
  byte();
  const uint64_t stored = number();
  const uint64_t size = number();
  RdbReader compressed(take(stored));
  std::string text = compressed.expand_lzf(size);
  if (compressed.ok()) return text;
  fail();
  return {};
}

// LZF is a sequence of literal runs and of references to earlier output.
std::string RdbReader::expand_lzf(uint64_t size) {
  if (size > kLargestExpansion) fail();
  std::string text;
  while (!rest_.empty() && text.size() <= size) {
    const unsigned control = byte();
    unsigned count = control >> 5;
    if (count == 0) {
      text.append(take(uint64_t{control} + 1));
      continue;
    }
    if (count == 7) count += byte();
    const size_t distance = size_t{(control & 0x1f) << 8 | byte()} + 1;
    if (distance > text.size()) fail();
    for (unsigned i = 0; i < count + 2 && ok_; ++i) text.push_back(text[text.size() - distance]);
  }
  if (text.size() != size) fail();
  return text;
}

std::string RdbReader::listpack_value() {
  const unsigned first = byte();
  if (first < 0x80) return std::to_string(first);
  if (first < 0xc0) return std::string(take(first & 0x3f));
  if (first < 0xe0) return signed_text((first & 0x1f) << 8 | byte(), 13);
  if (first < 0xf0) return std::string(take((first & 0x0f) << 8 | byte()));
  if (first == 0xf0) return std::string(take(little_endian(4)));
  if (first > 0xf4) fail();
  const unsigned size = first >= 0xf4 ? 8 : first - 0xf1 + 2;
  return signed_text(little_endian(size), size * 8);
}

std::string RdbReader::listpack_entry() {
  const size_t before = rest_.size();
  std::string value = listpack_value();
  // The entry's size follows: seven bits per byte, high bits first, perhaps with a leading zero.
  const size_t size = before - rest_.size();
  uint64_t stated = 0;
  while (ok_ && stated < size) stated = stated << 7 | (byte() & 0x7f);
  if (stated != size) fail();
  return value;
}

}  // namespace quorate::redis
