#include "backends/redis/quorum/dump_format.h"

#include <array>
#include <utility>

namespace quorate::redis {
namespace {

// The first bytes of specially encoded strings.
constexpr unsigned kRdbInt8 = 0xc0;  // the next two values stand for 16 and 32 bits
constexpr unsigned kRdbCompressed = 0xc3;

/// Returns the decimal text of a two's complement number of `bits` bits.
std::string signed_text(uint64_t value, unsigned bits) {
  return std::to_string(static_cast<int64_t>(value << (64 - bits)) >> (64 - bits));
}

/// Reads the numbers, strings and listpack entries of a DUMP.
///
/// After malformed or truncated input, ok() is false and every read returns zero or an empty
/// string.
class RdbReader {
 public:
  /// A compressed string that expands to more bytes is malformed.
  static constexpr uint64_t kLargestExpansion = 64u << 20;

  explicit RdbReader(std::string_view bytes) : rest_(bytes) {}

  bool ok() const { return ok_; }
  std::string_view rest() const { return rest_; }

  std::string_view take(uint64_t count) {
    if (count > rest_.size()) fail();
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  /// REQUIRES: `size` is at most 8 bytes.
  uint64_t little_endian(unsigned size) {
    const std::string_view bytes = take(size);
    uint64_t value = 0;
    for (size_t i = bytes.size(); i-- > 0;) value = value << 8 | static_cast<uint8_t>(bytes[i]);
    return value;
  }

  /// Reads a length or a counter.
  uint64_t number() {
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

  void skip_string() {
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

  /// Reads a string that is not stored as an integer, and decompresses it if necessary.
  std::string blob() {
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

  /// Reads one entry of a listpack. An integer becomes its decimal text.
  std::string listpack_entry() {
    const size_t before = rest_.size();
    std::string value = listpack_value();
    // The entry's size follows: seven bits per byte, high bits first, perhaps with a leading zero.
    const size_t size = before - rest_.size();
    uint64_t stated = 0;
    while (ok_ && stated < size) stated = stated << 7 | (byte() & 0x7f);
    if (stated != size) fail();
    return value;
  }

 private:
  unsigned byte() { return static_cast<unsigned>(little_endian(1)); }

  /// LZF is a sequence of literal runs and of references to earlier output.
  std::string expand_lzf(uint64_t size) {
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

  std::string listpack_value() {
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

  void fail() {
    ok_ = false;
    rest_ = {};
  }

  std::string_view rest_;
  bool ok_ = true;
};

// RDB formats, by the release that introduced them.
constexpr uint16_t kFormat70 = 10;
constexpr uint16_t kFormat72 = 11;
constexpr uint16_t kFormat74 = 12;
constexpr uint16_t kFormat86 = 13;
constexpr uint16_t kFormat88 = 14;
/// Valkey's first format. Valkey gives other meanings to the types that came after Redis 7.2.
constexpr uint16_t kFormatValkey = 80;

// RDB types.
constexpr uint8_t kRdbSet = 2;
constexpr uint8_t kRdbStream70 = 19;  // the newest type that Redis 7.0 knows
constexpr uint8_t kRdbListpackSet = 20;
constexpr uint8_t kRdbStream72 = 21;  // adds when each consumer was last active
constexpr uint8_t kRdbExpiringHash = 24;
constexpr uint8_t kRdbExpiringListpackHash = 25;
constexpr uint8_t kRdbStream86 = 26;  // adds idempotent producers
constexpr uint8_t kRdbStream88 = 27;  // adds the entries that XNACK has released

constexpr size_t kRdbFooterBytes = 2 + 8;
constexpr size_t kRdbStreamIdBytes = 16;
constexpr size_t kRdbTimeBytes = 8;

/// Why a value cannot be rewritten.
struct DumpProblem {
  std::string_view text;
  bool is_damage = false;  ///< no other format helps
};
constexpr DumpProblem kDamagedDump{"its dump is damaged", true};

uint16_t dump_format_of(uint32_t release) {
  if (release >= 808) return kFormat88;
  if (release >= 806) return kFormat86;
  if (release >= 704) return kFormat74;
  return release >= 702 ? kFormat72 : kFormat70;
}

/// CRC-64 with the Jones polynomial, reflected.
uint64_t dump_checksum(std::string_view bytes) {
  static constexpr auto kRemainders = [] {
    std::array<uint64_t, 256> remainders{};
    for (size_t i = 0; i < remainders.size(); ++i) {
      uint64_t value = i;
      for (int bit = 0; bit < 8; ++bit) value = value >> 1 ^ (value & 1) * 0x95ac9329ac4bc9b5u;
      remainders[i] = value;
    }
    return remainders;
  }();
  uint64_t sum = 0;
  for (const char byte : bytes) {
    sum = kRemainders[(sum ^ static_cast<uint8_t>(byte)) & 0xff] ^ sum >> 8;
  }
  return sum;
}

/// REQUIRES: `number` has at most 32 bits.
void append_rdb_number(uint64_t number, std::string& out) {
  if (number < 0x40) return out.push_back(static_cast<char>(number));
  out.push_back('\x80');
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(number >> shift));
}

// Each rewrite returns the problem, if any, and appends the type byte and value to `out`.

std::optional<DumpProblem> rewrite_listpack_set(RdbReader in, std::string& out) {
  const std::string listpack = in.blob();
  RdbReader entries(listpack);
  entries.take(4 + 2);  // the size in bytes, and a capped count
  std::string members;
  uint64_t count = 0;
  for (; entries.ok() && entries.rest() != "\xff"; ++count) {
    const std::string member = entries.listpack_entry();
    append_rdb_number(member.size(), members);
    members += member;
  }
  if (!entries.ok() || !in.rest().empty()) return kDamagedDump;
  out.push_back(kRdbSet);
  append_rdb_number(count, out);
  out += members;
  return std::nullopt;
}

/// Copies a stream, and leaves out the fields that an older type does not have.
class StreamRewrite {
 public:
  StreamRewrite(RdbReader in, uint8_t from, uint8_t to, std::string& out)
      : in_(in), uncopied_(in.rest()), from_(from), to_(to), out_(out) {}

  std::optional<DumpProblem> run() {
    out_.push_back(static_cast<char>(to_));
    for_each([this] {  // node: its first id, its entries
      in_.skip_string();
      in_.skip_string();
    });
    skip_numbers(1 + 3 * 2 + 1);  // length; last, first and highest deleted id; entries added
    for_each([this] { group(); });
    if (from_ >= kRdbStream86) since(kRdbStream86, [this] { producers(); });
    out_.append(uncopied_);
    return in_.ok() && in_.rest().empty() ? incompatibility_ : kDamagedDump;
  }

 private:
  /// Returns the count, after reading the count and that many items.
  template <class Read>
  uint64_t for_each(Read read) {
    const uint64_t count = in_.number();
    for (uint64_t i = 0; i < count && in_.ok(); ++i) read();
    return count;
  }
  /// Reads a field that `type` introduced. The field is left out for an older type.
  template <class Read>
  void since(uint8_t type, Read read) {
    if (to_ < type) out_.append(uncopied_.substr(0, uncopied_.size() - in_.rest().size()));
    read();
    if (to_ < type) uncopied_ = in_.rest();
  }
  void skip_numbers(int count) {
    for (int i = 0; i < count; ++i) in_.number();
  }
  uint64_t skip_ids() {
    return for_each([this] { in_.take(kRdbStreamIdBytes); });
  }

  void group() {
    in_.skip_string();
    skip_numbers(2 + 1);  // last id, entries read
    for_each([this] {     // pending entry: id, time and count of deliveries
      in_.take(kRdbStreamIdBytes + kRdbTimeBytes);
      in_.number();
    });
    for_each([this] {  // consumer: name, seen, active, its pending entries
      in_.skip_string();
      in_.take(kRdbTimeBytes);
      since(kRdbStream72, [this] { in_.take(kRdbTimeBytes); });
      skip_ids();
    });
    if (from_ < kRdbStream88) return;
    since(kRdbStream88, [this] {
      if (skip_ids() != 0)
        incompatibility_ = DumpProblem{"a stream with entries released by XNACK needs Redis 8.8"};
    });
  }

  void producers() {
    skip_numbers(2);  // how long ids are remembered, and how many
    for_each([this] {
      in_.skip_string();
      const uint64_t ids = for_each([this] {
        in_.skip_string();
        skip_numbers(2);
      });
      if (ids != 0 && to_ < kRdbStream86) {
        incompatibility_ =
            DumpProblem{"a stream with idempotent producers (XADD IDMP) needs Redis 8.6"};
      }
    });
    skip_numbers(2);  // statistics
  }

  RdbReader in_;
  std::string_view uncopied_;
  const uint8_t from_;
  const uint8_t to_;
  std::string& out_;
  std::optional<DumpProblem> incompatibility_;
};

std::optional<DumpProblem> rewrite_value(std::string_view value, uint16_t from, uint16_t to,
                                         std::string& out) {
  RdbReader in(value);
  const auto type = static_cast<uint8_t>(in.little_endian(1));
  if (type > (from >= kFormatValkey ? kRdbStream72 : kRdbStream88)) {
    return DumpProblem{"its encoding is newer than this quorate knows"};
  }
  if (type == kRdbListpackSet && to < kFormat72) return rewrite_listpack_set(in, out);
  if ((type == kRdbExpiringHash || type == kRdbExpiringListpackHash) && to < kFormat74) {
    return DumpProblem{"a hash with fields that expire needs Redis 7.4"};
  }
  const uint8_t newest_stream = to >= kFormat88   ? kRdbStream88
                                : to >= kFormat86 ? kRdbStream86
                                : to >= kFormat72 ? kRdbStream72
                                                  : kRdbStream70;
  const bool is_stream = type == kRdbStream72 || type >= kRdbStream86;
  if (is_stream && type > newest_stream) return StreamRewrite(in, type, newest_stream, out).run();
  out.append(value);
  return std::nullopt;
}

}  // namespace

std::optional<std::string_view> rewrite_dump_for(uint32_t release, std::string& dump) {
  if (dump.size() <= kRdbFooterBytes) return kDamagedDump.text;
  RdbReader in(dump);
  const std::string_view value = in.take(dump.size() - kRdbFooterBytes);
  const auto from = static_cast<uint16_t>(in.little_endian(2));
  const uint16_t wanted = dump_format_of(release);
  if (from <= wanted) return std::nullopt;
  // A new checksum must not cover up damage.
  if (in.little_endian(8) != dump_checksum({dump.data(), value.size() + 2}))
    return kDamagedDump.text;
  std::optional<std::string_view> incompatibility;
  for (uint16_t to = wanted; to < from && to <= kFormat88; ++to) {
    std::string older;
    const auto problem = rewrite_value(value, from, to, older);
    if (problem && problem->is_damage) return problem->text;
    if (!problem) {
      append_dump_footer(to, older);
      dump = std::move(older);
      break;
    }
    incompatibility = problem->text;
  }
  return incompatibility;
}

void append_dump_footer(uint16_t format, std::string& dump) {
  dump.push_back(static_cast<char>(format));
  dump.push_back(static_cast<char>(format >> 8));
  const uint64_t sum = dump_checksum(dump);
  for (int shift = 0; shift < 64; shift += 8) dump.push_back(static_cast<char>(sum >> shift));
}

bool is_dump_format_error(std::string_view error) {
  return error.starts_with("ERR DUMP payload version");
}

}  // namespace quorate::redis
