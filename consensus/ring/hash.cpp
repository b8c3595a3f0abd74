#include "consensus/ring/hash.h"

#define XXH_INLINE_ALL
#include <libhashkit-1.0/hashkit.h>
#include <xxhash.h>

#include <array>
#include <cstddef>

#include "consensus/base/assert.h"
#include "consensus/ring/md5.h"

namespace quorate::ring {
namespace {

constexpr uint32_t as_signed(char c) {
  return static_cast<uint32_t>(static_cast<int32_t>(static_cast<signed char>(c)));
}

constexpr uint32_t as_unsigned(char c) { return static_cast<unsigned char>(c); }

constexpr std::array<uint32_t, 256> make_crc16_table() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < table.size(); ++byte) {
    uint32_t crc = byte << 8;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ ((crc & 0x8000) != 0 ? 0x1021 : 0);
    table[byte] = crc & 0xffff;
  }
  return table;
}

constexpr std::array<uint32_t, 256> make_crc32_table() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < table.size(); ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? 0xedb88320 : 0);
    table[byte] = crc;
  }
  return table;
}

constexpr auto kCrc16Table = make_crc16_table();
constexpr auto kCrc32Table = make_crc32_table();

uint32_t one_at_a_time(std::string_view key) {
  uint32_t hash = 0;
  for (const char c : key) {
    hash += as_signed(c);
    hash += hash << 10;
    hash ^= hash >> 6;
  }
  hash += hash << 3;
  hash ^= hash >> 11;
  hash += hash << 15;
  return hash;
}

/// Uses XMODEM's polynomial, but keeps the bits that are shifted out of the low 16.
uint32_t crc16_uncut(std::string_view key) {
  uint32_t crc = 0;
  for (const char c : key) crc = (crc << 8) ^ kCrc16Table[((crc >> 8) ^ as_unsigned(c)) & 0xff];
  return crc;
}

uint32_t crc32_true(std::string_view key) {
  uint32_t crc = ~uint32_t{0};
  for (const char c : key) crc = (crc >> 8) ^ kCrc32Table[(crc ^ as_unsigned(c)) & 0xff];
  return ~crc;
}

uint32_t crc32_15_bits(std::string_view key) { return (crc32_true(key) >> 16) & 0x7fff; }

// In multiplication and xor, high bits never affect low bits, so the low half of 64-bit FNV needs
// only the low halves of its two constants.
constexpr uint32_t kFnv64Basis = 0x84222325;
constexpr uint32_t kFnv64Prime = 0x1b3;
constexpr uint32_t kFnv32Basis = 0x811c9dc5;
constexpr uint32_t kFnv32Prime = 0x01000193;

uint32_t fnv1(std::string_view key, uint32_t basis, uint32_t prime) {
  for (const char c : key) basis = (basis * prime) ^ as_signed(c);
  return basis;
}

uint32_t fnv1a(std::string_view key, uint32_t basis, uint32_t prime) {
  for (const char c : key) basis = (basis ^ as_signed(c)) * prime;
  return basis;
}

uint32_t hsieh(std::string_view key) {
  if (key.empty()) return 0;
  const auto pair = [&key](size_t at) {
    return as_unsigned(key[at]) | as_unsigned(key[at + 1]) << 8;
  };

  uint32_t hash = 0;
  for (; key.size() >= 4; key.remove_prefix(4)) {
    hash += pair(0);
    hash = (hash << 16) ^ (pair(2) << 11) ^ hash;
    hash += hash >> 11;
  }
  switch (key.size()) {
    case 3:
      hash += pair(0);
      hash ^= hash << 16;
      hash ^= as_signed(key[2]) << 18;
      hash += hash >> 11;
      break;
    case 2:
      hash += pair(0);
      hash ^= hash << 11;
      hash += hash >> 17;
      break;
    case 1:
      hash += as_unsigned(key[0]);
      hash ^= hash << 10;
      hash += hash >> 1;
      break;
    default: break;
  }
  hash ^= hash << 3;
  hash += hash >> 5;
  hash ^= hash << 4;
  hash += hash >> 17;
  hash ^= hash << 25;
  hash += hash >> 6;
  return hash;
}

/// libhashkit gives md5, murmur and jenkins. Its one_at_a_time and fnv* depend on the sign of char,
/// so they would place keys differently on ARM.
uint32_t twemproxy_hash(HashKind kind, std::string_view key) {
  switch (kind) {
    case HashKind::kXxh3:
    case HashKind::kRedisCluster: break;
    case HashKind::kOneAtATime: return one_at_a_time(key);
    case HashKind::kMd5: return md5(key)[0];
    case HashKind::kCrc16: return crc16_uncut(key);
    case HashKind::kCrc32: return crc32_15_bits(key);
    case HashKind::kCrc32a: return crc32_true(key);
    case HashKind::kFnv1_64: return fnv1(key, kFnv64Basis, kFnv64Prime);
    case HashKind::kFnv1a_64: return fnv1a(key, kFnv64Basis, kFnv64Prime);
    case HashKind::kFnv1_32: return fnv1(key, kFnv32Basis, kFnv32Prime);
    case HashKind::kFnv1a_32: return fnv1a(key, kFnv32Basis, kFnv32Prime);
    case HashKind::kHsieh: return hsieh(key);
    case HashKind::kMurmur: return libhashkit_murmur(key.data(), key.size());
    case HashKind::kJenkins: return libhashkit_jenkins(key.data(), key.size());
  }
  ASSERT(false && "not a hash of twemproxy's");
}

constexpr std::array<std::string_view, kHashKinds> kHashNames = {
    "xxh3",     "one_at_a_time", "md5",      "crc16", "crc32",  "crc32a",  "fnv1_64",
    "fnv1a_64", "fnv1_32",       "fnv1a_32", "hsieh", "murmur", "jenkins", "redis-cluster"};

}  // namespace

uint64_t seeded_hash_of(uint64_t seed, std::string_view key) {
  return XXH3_64bits_withSeed(key.data(), key.size(), seed);
}

uint64_t hash_of(HashKind kind, std::string_view key) {
  if (kind == HashKind::kXxh3) return XXH3_64bits(key.data(), key.size());
  // The low 16 bits of twemproxy's untruncated crc16 are CRC16 (XMODEM).
  if (kind == HashKind::kRedisCluster) return crc16_uncut(key) % kRedisClusterSlots;
  return twemproxy_hash(kind, key);
}

std::string_view name_of(HashKind kind) { return kHashNames[static_cast<size_t>(kind)]; }

std::optional<HashKind> hash_named(std::string_view name) {
  for (size_t i = 0; i < kHashNames.size(); ++i) {
    if (kHashNames[i] == name) return static_cast<HashKind>(i);
  }
  return std::nullopt;
}

}  // namespace quorate::ring
